package s3store

import "path"

// Place says where the objects are, as "directory DIR" or a URL such as "s3://BUCKET/PREFIX".
func (s *Store) Place() string {
	if s.e.backend != nil {
		return s.place()
	}
	scheme := "s3"
	if s.e.cloud != nil {
		scheme = s.e.cloud.About().Scheme
	}
	return scheme + "://" + path.Join(s.bucket, s.e.root)
}
