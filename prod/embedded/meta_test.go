package embedded

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// A PUT that fails or is killed leaves a side-car without its object, and a DELETE beside a PUT may
// leave an object without its side-car.
func TestOnlyTheObjectDecidesWhetherItsKeyIsTaken(t *testing.T) {
	dir := t.TempDir()
	c := start(t, Config{Dir: dir, SideCar: true, NoFsync: true}).S3.Client()
	create := func() error {
		_, err := c.PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: aws.String(testBucket), Key: aws.String("d/k"), Body: strings.NewReader("body"), IfNoneMatch: aws.String("*"),
		})
		return err
	}
	lose := func(folder string) {
		if err := os.RemoveAll(filepath.Join(dir, folder, testBucket, "d/k")); err != nil {
			t.Fatal(err)
		}
	}
	if err := create(); err != nil {
		t.Fatal(err)
	}
	lose("s3")
	if err := create(); err != nil {
		t.Errorf("a side-car alone keeps an object from being created: %v", err)
	}
	lose("objmeta")
	if err := create(); err == nil || !strings.Contains(err.Error(), "PreconditionFailed") {
		t.Errorf("a create over an object without a side-car: %v", err)
	}
}
