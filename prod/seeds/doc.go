// Package seeds holds the component tests that draw the commands of several roles on one cluster.
package seeds
