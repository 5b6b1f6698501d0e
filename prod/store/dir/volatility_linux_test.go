package dir

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFileSystemsThatMayLoseSyncedFilesAreNamed(t *testing.T) {
	for want, disk := range map[string]unix.Statfs_t{
		"a reboot loses": {Type: unix.TMPFS_MAGIC}, "mounted volatile": {Type: unix.OVERLAYFS_SUPER_MAGIC},
	} {
		if got := volatility(&disk); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
	if got := volatility(&unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC}); got != "" {
		t.Errorf("ext4 %s", got)
	}
}
