package baseline

import (
	"strings"
	"testing"
)

func TestEtcdKeysNeedNoExtraPrivileges(t *testing.T) {
	if key := (etcdServer{}).Lock("l").(*etcdLock).key(); !strings.HasPrefix(key, "piton/") {
		t.Errorf("key %s is outside piton/", key)
	}
}
