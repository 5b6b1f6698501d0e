package s3store

import "path"

// Place says where the objects are, as "directory DIR" or "s3://BUCKET/PREFIX".
func (s *Store) Place() string {
	if s.e.backend != nil {
		return s.place()
	}
	return "s3://" + path.Join(s.bucket, s.e.root)
}
