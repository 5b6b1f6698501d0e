package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

var (
	// pathFlag matches the flags that name a file or a directory.
	pathFlag = regexp.MustCompile(`^(data|journal|positions|resume|output|record|html|picture|input|tokens)$|(^|-)(dir|file|ca|cert)$|^(tls|etcd)-key$`)
	// unprocessedEnds matches a home directory, quotes or spaces around a path.
	unprocessedEnds = regexp.MustCompile(`^[~"'“‘\s]|["”’\s]$`)
	// unprocessedName matches a variable, a command or a comment in the name of one file or directory.
	unprocessedName = regexp.MustCompile("\\$[A-Za-z_{(]|^%[A-Za-z]$|^%\\w+%$|`|\\s#")
)

// CheckPath refuses a path that still has the syntax of a shell, a unit or an environment file. A command would create
// it, and a server would begin an empty cluster there. Whatever exists keeps its name.
func CheckPath(path string) error {
	found := ""
	if !exists(path) {
		found = unprocessedEnds.FindString(path)
	}
	for p := path; found == "" && p != filepath.Dir(p) && !exists(p); p = filepath.Dir(p) {
		found = unprocessedName.FindString(filepath.Base(p))
	}
	if found == "" {
		return nil
	}
	return fmt.Errorf("the path does not exist, and has %q, which only a shell would replace or remove: "+
		"write the full path, without ~, variables, quotes or a comment", found)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func rewritePath(s string) (string, error) {
	path, err := TrimLineEnd(s)
	if err != nil {
		return "", err
	}
	return path, CheckPath(path)
}
