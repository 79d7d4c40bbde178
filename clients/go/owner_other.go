//go:build !unix

package rollcall

import "io/fs"

// These systems have no user ids.
func isWritableByOthers(fs.FileInfo) bool { return false }
