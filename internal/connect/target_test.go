package connect

import (
	"strings"
	"testing"
)

// The part of a password after an unescaped @ must not reach DNS or an error message.
func TestPasswordIsNotParsedAsHost(t *testing.T) {
	for _, rest := range []string{"a@s3cret/b@h:1/db", "a@s3cret#b@h:1/db", "a@s3cret?b@h:1/db", "a@s3cret/b#c=@h:1/db"} {
		for _, scheme := range []string{"redis", "mysql", "postgres", "consul", "redlock", "etcd", "https"} {
			_, err := Target{Role: Guard, URL: scheme + "://u:" + rest}.Parse()
			if err == nil || strings.Contains(err.Error(), "s3cret") || !strings.Contains(err.Error(), "@ is %40") {
				t.Errorf("%s://u:%s: %v; want advice to escape the password", scheme, rest, err)
			}
		}
	}
	for _, valid := range []string{"redis://u:a@b@h/0", "postgres://u:a@h/a%40b?application_name=a@b", "https://u@h/@me", "sqlite:///a@b"} {
		if _, err := (Target{Role: Guard, URL: valid}).Parse(); err != nil {
			t.Errorf("%s: %v", valid, err)
		}
	}
}
