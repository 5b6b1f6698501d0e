# The second pass of `make lint`. It has a file of its own because .ci/lint applies it to fewer lines.
version: "2"
run:
  relative-path-mode: gomod
linters:
  default: none
  enable:
    - gocritic
  settings:
    gocritic:
      disable-all: true
      enabled-checks:
        - ruleguard
      settings:
        ruleguard:
          failOn: all
          rules: ${base-path}/scenarios/internal/lintrules/rules.go
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
