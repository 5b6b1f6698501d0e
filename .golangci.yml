# Settings of `make lint`. .ci/lint pins the version.
version: "2"
linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - errorlint
    - exhaustive # the outcomes of an effect are a closed set: name each of them
    - misspell
    - nolintlint
    - unconvert
  settings:
    exhaustive:
      default-signifies-exhaustive: true
formatters:
  enable:
    - gofmt
issues:
  new-from-rev: 1876dfd
  max-issues-per-linter: 0
  max-same-issues: 0
