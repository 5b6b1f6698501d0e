package store

import (
	"fmt"
	"path"
)

// Place says where the objects are, as "directory DIR" or a URL such as "s3://BUCKET/PREFIX".
func (s *Store) Place() string {
	if !s.e.about.Networked {
		return s.place()
	}
	return s.e.about.Scheme + "://" + path.Join(s.bucket, s.e.root)
}

// place names the bucket or the directory, for messages.
func (s *Store) place() string {
	if !s.e.about.Networked {
		return "directory " + s.e.url
	}
	return fmt.Sprintf("bucket %s at %q", s.bucket, s.e.url)
}
