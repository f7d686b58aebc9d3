package servertest

import (
	"strconv"
	"testing"
	"time"
)

func TestLongWallClocksAreSet(t *testing.T) {
	t.Parallel()
	redis, postgres, mariadb := StartRedis(t), StartPostgres(t), StartMariaDB(t)
	pg, my := postgres.NewDatabase(t), mariadb.NewDatabase(t)
	for name, server := range map[string]struct {
		*Server
		now func() string
	}{
		"Redis":      {redis.Server, func() string { return redis.Command(t, "TIME").([]any)[0].(string) }},
		"PostgreSQL": {postgres.Server, func() string { return pg.Query(t, "SELECT floor(extract(epoch FROM clock_timestamp()))::bigint") }},
		"MariaDB":    {mariadb.Server, func() string { return my.Query(t, "SELECT UNIX_TIMESTAMP()") }},
	} {
		clock := server.WallClock(t)
		for _, ahead := range []time.Duration{time.Minute, -time.Hour, 0} {
			clock.Set(t, ahead)
			seconds, err := strconv.ParseInt(server.now(), 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			if off := time.Until(time.Unix(seconds, 0)) - ahead; off < -5*time.Second || off > 5*time.Second {
				t.Errorf("%s set by %v: it is off by %v", name, ahead, off)
			}
		}
	}
}
