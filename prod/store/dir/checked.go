package dir

import (
	"os"

	"nova/internal/vfs"
)

// checked is a file system that changes nothing by a path unless Config.CheckFolder passes.
type checked struct {
	vfs.FS
	check func() error
}

func (c checked) ifPasses(change func() error) error {
	if err := c.check(); err != nil {
		return err
	}
	return change()
}

func (c checked) OpenFile(path string, flag int) (vfs.File, error) {
	if flag != os.O_RDONLY {
		if err := c.check(); err != nil {
			return nil, err
		}
	}
	return c.FS.OpenFile(path, flag)
}

func (c checked) CreateTemp(dir string) (vfs.File, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	return c.FS.CreateTemp(dir)
}

func (c checked) Mkdir(path string) error {
	return c.ifPasses(func() error { return c.FS.Mkdir(path) })
}

func (c checked) Link(from, to string) error {
	return c.ifPasses(func() error { return c.FS.Link(from, to) })
}

func (c checked) Rename(from, to string) error {
	return c.ifPasses(func() error { return c.FS.Rename(from, to) })
}

func (c checked) Unlink(path string) error {
	return c.ifPasses(func() error { return c.FS.Unlink(path) })
}

func (c checked) Rmdir(path string) error {
	return c.ifPasses(func() error { return c.FS.Rmdir(path) })
}
