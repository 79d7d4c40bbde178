//go:build unix

package rollcall

import (
	"io/fs"
	"os"
	"syscall"
)

func isWritableByOthers(info fs.FileInfo) bool {
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	return (owner != 0 && owner != os.Geteuid()) || info.Mode()&0o002 != 0
}
