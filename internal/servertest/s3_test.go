package servertest

import (
	"net/http"
	"testing"
)

func TestLongS3(t *testing.T) {
	s := StartS3(t)
	one, two := s.NewBucket(t), s.NewBucket(t)
	if one == two {
		t.Errorf("two buckets are named %s", one)
	}
	s.Kill(t)
	s.Restart(t)
	reply, err := http.Get(s.Endpoint() + "/" + one + "/missing")
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusForbidden || reply.Header.Get("Date") == "" {
		t.Errorf("a request without a signature: %s, Date %q; want 403 and a Date", reply.Status, reply.Header.Get("Date"))
	}
}
