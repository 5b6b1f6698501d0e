package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"syscall"

	"github.com/google/renameio/v2"

	"nova/internal/wholefile"
)

// settingsName is the file that makes a directory one of nova serve.
const settingsName = "serve.json"

// Settings are the flags with which a command reaches the cluster of a nova serve. None is a secret.
type Settings struct {
	Kind  string            `json:"kind"`
	Flags map[string]string `json:"flags"`
}

// IsServed reports whether a directory is that of a nova serve.
func IsServed(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, settingsName))
	return err == nil
}

// ReadSettings returns the flags that WriteSettings has written. If the directory is not that of a
// nova serve, the error is fs.ErrNotExist. The socket is that of this directory, even if it is a copy.
func ReadSettings(dir string) (map[string]string, error) {
	flags, err := readSettings(dir)
	if err != nil || foreignSocket(dir, flags["etcd"]) == "" {
		return flags, err
	}
	dir, err = filepath.Abs(dir)
	flags["etcd"] = (&url.URL{Scheme: "unix", Path: socketIn(dir)}).String()
	return flags, err
}

func socketIn(dir string) string { return filepath.Join(dir, "run", "etcd") }

// IsRunning reports whether a server listens on the directory's socket. Trying the lock could make a start fail.
func IsRunning(dir string) (bool, error) {
	conn, err := net.Dial("unix", socketIn(dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, conn.Close()
}

func readSettings(dir string) (map[string]string, error) {
	path := filepath.Join(dir, settingsName)
	text, err := wholefile.Settings.Read(path)
	if err != nil {
		return nil, err
	}
	var s Settings
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("%s is damaged, and nova serve writes it again when it starts: %w", path, err)
	}
	return s.Flags, nil
}

// WriteSettings replaces the settings of a directory.
func WriteSettings(dir string, flags map[string]string) error {
	text, err := json.MarshalIndent(Settings{Kind: "serve", Flags: flags}, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(filepath.Join(dir, settingsName), append(text, '\n'), 0o600, renameio.WithTempDir(dir))
}

// longestSocket is the length of a socket's path that both Linux and macOS accept.
const longestSocket = 103

// MakeSocketDir returns the address of etcd's socket in an absolute directory. Whoever reaches the
// socket can change anything without a token, so its folder is closed to other users.
func MakeSocketDir(dir string) (url.URL, error) {
	path := socketIn(dir)
	if len(path) > longestSocket {
		return url.URL{}, fmt.Errorf("the path %s has %d bytes, and that of a socket at most %d: give a shorter --data, or a symbolic link to it", path, len(path), longestSocket)
	}
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return url.URL{}, err
	}
	return url.URL{Scheme: "unix", Path: path}, os.Chmod(filepath.Dir(path), 0o700)
}
