package dir

import (
	"cmp"
	"errors"
	"os"
)

// OpenCopy opens or makes a directory into which objects are copied. No other process may use it
// meanwhile. Unlike a server's, it has no ballast and no reserve, and may be on any file system with hard links.
func OpenCopy(dir string) (*Store, error) {
	o := newOwner(Config{Dir: dir})
	err := cmp.Or(o.readOnly, makeFolders(o.fs, o.root), makeFolders(o.fs, o.tmp))
	if err == nil {
		o.lock, err = o.fs.OpenFile(o.dir, os.O_RDONLY)
	}
	if err != nil {
		return nil, err
	}
	return o.Store, errors.Join(cmp.Or(o.checkLinks(), o.takeOver()), o.lock.Close())
}

// Volatility says why the file system of a directory may lose synced files, or returns "". It fails for one
// that a server refuses.
func Volatility(dir string) (string, error) {
	usage, err := system{}.Measure(dir)
	return usage.Volatile, err
}
