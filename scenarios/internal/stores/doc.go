// Package stores runs nova on other servers than its own: emulators of Google Cloud Storage and Azure
// Blob Storage, and Ceph. The script .ci/emulators installs them. Everything listens on loopback.
package stores
