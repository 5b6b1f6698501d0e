package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"nova/internal/datadir"
	"nova/prod/dirstore"
)

// joinsServed marks the --data of a command that can work on a running nova serve. Its value says
// whether the command also takes the directory of nova dev.
const joinsServed = "joins nova serve"

// servedDir marks a --data that was replaced by the flags of its server. Its value is the directory.
const servedDir = "directory of nova serve"

// addDataFlag gives --data to each operator's command below c.
func addDataFlag(c *cobra.Command) {
	for _, sub := range c.Commands() {
		addDataFlag(sub)
	}
	f := c.Flags()
	addBucketFlag(f)
	if f.Lookup("etcd-prefix") == nil || slices.Contains([]string{"star", "auditor", "init", "restore"}, c.Name()) {
		return
	}
	also := []string{"dev"}
	if f.Lookup("data") == nil {
		also = nil
		f.String("data", "", "directory of a running nova serve, instead of the flags for etcd, S3, buckets and settings")
	} else {
		f.Lookup("data").Usage = "directory of a running nova serve, or of a nova dev or nova demo that is not running"
		if c.Name() == "verify" {
			f.Lookup("data").Usage += "; or a copy by nova backup copy"
		}
	}
	f.Lookup("data").Annotations = map[string][]string{joinsServed: also}
}

// fromServedDirectory replaces a --data that names the directory of a nova serve by that server's
// flags. Those on the command line take precedence.
func fromServedDirectory(c *cobra.Command) error {
	f := c.Flags()
	data := f.Lookup("data")
	if data == nil {
		return nil
	}
	also, joins := data.Annotations[joinsServed]
	dir := data.Value.String()
	if !data.Changed && !hasValue(f, "postgres") {
		dir = os.Getenv(variable("data"))
	}
	if !joins || dir == "" {
		return nil
	}
	settings, err := datadir.ReadSettings(dir)
	if also == nil && errors.Is(err, fs.ErrNotExist) && datadir.HoldsCopy(dir) {
		if c.CommandPath() != "nova backup ls" && c.CommandPath() != "nova backup verify" {
			return fmt.Errorf("%s is a copy, on which no server runs. To check it, run nova verify --data %s. To restore it, which ends it as a copy, run nova serve --data %[2]s --restore", dir, shellWord(dir))
		}
		settings, err = map[string]string{objectsFlag: dir, "standard-bucket": dirstore.Name, "express-bucket": dirstore.Name}, nil
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && (also != nil || !data.Changed):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return usage(c, fmt.Errorf("--data %s is not the directory of a nova serve", dir))
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: run the command as the user of nova serve", err)
	case err != nil:
		return err
	}
	if socket, ok := settings["etcd"]; ok { // --etcd is a list.
		settings["etcd"] = strings.ReplaceAll(socket, ",", "%2C")
	}
	if settings[objectsFlag] != "" { // The directory may be a copy.
		settings[objectsFlag] = datadir.ObjectsDir(dir)
		// An empty setting for S3 would hide the variable that says where nova backup copy writes.
		maps.DeleteFunc(settings, func(name, value string) bool { return value == "" && isOfStore(name) })
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if flag := f.Lookup(name); flag != nil && !flag.Changed {
			if err := f.Set(name, settings[name]); err != nil {
				return fmt.Errorf("--%s of the nova serve in %s: %w", name, dir, err)
			}
		}
	}
	data.Annotations[ofServe], data.Annotations[servedDir] = nil, []string{dir}
	return f.Set("data", "")
}
