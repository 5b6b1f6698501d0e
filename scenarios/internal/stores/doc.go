// Package stores runs nova on other servers than its own: emulators of Google Cloud Storage and Azure
// Blob Storage, and Ceph, which the script .ci/emulators installs, and an S3 gateway that seems far away.
// Everything listens on loopback.
package stores
