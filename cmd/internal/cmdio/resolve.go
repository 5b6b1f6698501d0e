package cmdio

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/target"
	"nova/internal/remedy"
	"nova/prod/datadir"
	"nova/prod/store/dir"
)

// Resolve chooses a command's target, and gives each flag that was not typed its value from there.
func Resolve(c *cobra.Command) (*Call, error) {
	f, n := c.Flags(), needsOf(c)
	s := target.Sources{Typed: map[string]string{}, Variables: variablesFor(f)}
	s.Directory = func(dir string) (map[string]string, error) { return settingsIn(dir, n) }
	f.Visit(func(flag *pflag.Flag) { s.Typed[flag.Name] = FlagText(flag) })
	t, err := target.Resolve(s, n)
	if errors.As(err, new(target.UsageError)) {
		return nil, cli.Usage(c, err)
	} else if err != nil {
		return nil, err
	}
	f.VisitAll(func(flag *pflag.Flag) {
		setting, isSet := t.Settings[flag.Name]
		if !isSet || flag.Changed {
			return
		}
		switch refused := f.Set(flag.Name, setting.Value); {
		case refused != nil && setting.Source == target.Directory:
			err = errors.Join(err, fmt.Errorf("--%s of the nova serve in %s: %w", flag.Name, t.Dir, refused))
		case refused != nil:
			err = errors.Join(err, cli.Usage(c, fmt.Errorf("%s in the environment: %w", target.VariableOf(flag.Name), refused)))
		}
	})
	if err == nil {
		err = c.ValidateFlagGroups() // Cobra has checked only the typed flags.
	}
	return &Call{Command: c, Target: t, advised: needsOfAll(c.Root())}, err
}

// settingsIn reads the directory of a nova serve, of a running nova dev, or of a copy.
func settingsIn(folder string, n target.Needs) (map[string]string, error) {
	settings, err := datadir.ReadSettings(folder)
	if errors.Is(err, fs.ErrNotExist) {
		settings, err = datadir.ReadDevSettings(folder)
	}
	switch isCopy := errors.Is(err, fs.ErrNotExist) && datadir.HoldsCopy(folder); {
	case isCopy && n.Copy:
		settings = map[string]string{target.ObjectsDir: folder, "standard-bucket": dir.Name, "express-bucket": dir.Name}
	case isCopy && !n.Offline:
		return nil, fmt.Errorf("%s is a copy, on which no server runs. To check it, run nova verify --data %s. "+
			"To restore it, which ends it as a copy, run nova serve --data %[2]s --restore", folder, remedy.ShellWord(folder))
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%w: run the command as the user of nova serve or nova dev", err)
	case err != nil:
		return nil, err
	}
	if socket, ok := settings["etcd"]; ok { // --etcd is a list.
		settings["etcd"] = strings.ReplaceAll(socket, ",", "%2C")
	}
	if settings[target.ObjectsDir] != "" { // The directory may have moved.
		settings[target.ObjectsDir] = datadir.ObjectsDir(folder)
		// An empty setting for S3 would hide the variable that says where nova backup copy writes.
		maps.DeleteFunc(settings, func(name, value string) bool { return value == "" && target.IsOfStore(name) })
	}
	return settings, nil
}
