package cli

import (
	"github.com/redis/go-redis/v9/logging"

	// Each import registers the URL schemes and server checks of a backend.
	_ "github.com/pitonlock/piton/consul"
	_ "github.com/pitonlock/piton/etcd"
	_ "github.com/pitonlock/piton/mysql"
	_ "github.com/pitonlock/piton/postgres"
	_ "github.com/pitonlock/piton/redis"
	_ "github.com/pitonlock/piton/sqlite"
)

// go-redis logs connection failures to stderr, which belongs to the user's command. It also
// returns them as errors, so nothing is lost.
func init() { logging.Disable() }
