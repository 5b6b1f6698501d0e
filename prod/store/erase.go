package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"nova/core"
)

// DemoFolder begins the name of the folder in which nova demo works on a user's bucket.
const DemoFolder = "nova-demo-"

// version is one version of a key, or a delete marker.
type version struct{ key, id string }

// EraseDemoVersions removes every version and delete marker under Config.Prefix from an S3 bucket. Versions
// are the last copies of deleted records, so it refuses any prefix but a demo's folder.
func (s *Store) EraseDemoVersions(ctx context.Context) error {
	folders := strings.Split(strings.TrimSuffix(s.e.root, "/"), "/")
	if s.client == nil || !strings.HasPrefix(folders[len(folders)-1], DemoFolder) {
		return fmt.Errorf("%s is not the folder of a demo on S3", s.Place())
	}
	p := &probe{s: s, ctx: ctx, findings: &findings{}}
	if p.readVersioning() && p.versioning == "" {
		return nil
	}
	for last := []version(nil); ; {
		page, err := s.firstVersions(ctx)
		switch {
		case err != nil && faultOf(core.KList, err).lacking(): // The store has no versioning.
			return nil
		case err != nil:
			return fmt.Errorf("list the versions: %w", faultOf(core.KList, err))
		case len(page) == 0:
			return nil
		case slices.Equal(page, last):
			return errors.New("the store still lists versions that it has deleted")
		}
		if err := s.deleteVersions(ctx, page); err != nil {
			return fmt.Errorf("delete a version: %w", faultOf(core.KDelete, err))
		}
		last = page
	}
}

// firstVersions returns the first page of the versions and delete markers under the endpoint's root.
func (s *Store) firstVersions(ctx context.Context) (page []version, _ error) {
	out, err := repeatFor(ctx, core.KList, func(ctx context.Context) (*s3.ListObjectVersionsOutput, error) {
		return s.client.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &s.bucket, Prefix: &s.e.root}, needsDocument)
	})
	if err != nil {
		return nil, err
	}
	for _, v := range out.Versions {
		page = append(page, version{aws.ToString(v.Key), aws.ToString(v.VersionId)})
	}
	for _, m := range out.DeleteMarkers {
		page = append(page, version{aws.ToString(m.Key), aws.ToString(m.VersionId)})
	}
	return slices.DeleteFunc(page, func(v version) bool { return !strings.HasPrefix(v.key, s.e.root) }), nil
}

// deleteVersions deletes the versions of one key in turn, and different keys concurrently.
func (s *Store) deleteVersions(ctx context.Context, all []version) error {
	byKey := map[string][]string{}
	for _, v := range all {
		byKey[v.key] = append(byKey[v.key], v.id)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(deleteWidth)
	for key, ids := range byKey {
		g.Go(func() error {
			for _, id := range ids {
				if err := repeat(ctx, core.KDelete, func(ctx context.Context) error {
					_, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.bucket, Key: &key, VersionId: &id})
					return err
				}); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}
