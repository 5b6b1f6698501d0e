// Run runs the tests of one tier, or a round of make soak, from the root of the module:
//
//	go run ./internal/testkit/tier/run TIER [-properties] [FLAGS OF GO TEST]
//	go run ./internal/testkit/tier/run soak [-for DURATION] [-only REGEXP] [-dir FOLDER]
//
// It builds only the packages that have such tests, and with -race only the concurrent ones. -properties
// selects the tests that use rapid, except those of components. It ends with the command that repeats each failure.
//
// If NOVA_TEST_TIMES names a file, each test's time is appended to it. If NOVA_TEST_BINARIES names a folder, the
// test binaries are kept there, so that the next tier does not link them again.
//
// # A round of make soak
//
// A round is one run of every job. The jobs are the commands in .ci/soak, the tests of the tiers soak and mutants, and
// the tests that do more work when tier.Selected("soak") is true. Each job's result and output are saved when it ends,
// so a stop loses only the jobs that are running.
//
// If a job fails or skips a test, the command fails, and runs that job again at its next start. If the job then still
// does not pass, the command also repeats the jobs that have passed on other commits than the current one. A round may
// therefore span several commits, and its summary says how many jobs ran on each.
package main
