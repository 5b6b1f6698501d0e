// Package directory tests real processes of nova serve without a bucket, their move to one, and nova
// copy. The tests that mount small disks need Linux and root.
package directory
