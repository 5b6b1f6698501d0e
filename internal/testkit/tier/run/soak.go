package main

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// outcome is how a job has ended.
type outcome string

const (
	left   outcome = ""
	passed outcome = "passed"
	failed outcome = "FAILED"
	notRun outcome = "not run" // It has skipped a test.
)

// result is the last run of a job.
type result struct {
	Outcome outcome
	Began   time.Time
	Seconds int
	Commit  string
}

// round is one run of every job. It is saved after each job, and so may take many starts and commits.
type round struct {
	FirstSeed uint64
	Results   map[string]result // by command

	dir string
	out io.Writer
	mu  sync.Mutex // guards Results, their file and out
}

// soak is make soak. It runs the jobs that are left, and then those that have not passed. Once all have
// passed, the next start begins another round.
func soak(args []string, out io.Writer) error {
	r, only := &round{out: out}, regexp.MustCompile("")
	flags := flag.NewFlagSet("soak", flag.ContinueOnError)
	flags.StringVar(&r.dir, "dir", ".nova/soak", "the `folder` for results and logs")
	flags.TextVar(only, "only", only, "run the jobs whose commands match, even if they have passed")
	limit := flags.Duration("for", 0, "start no job after this time (0: no limit)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	lock, err := lockFolder(r.dir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	jobs, err := r.open()
	if err != nil {
		return err
	}
	retried := r.oldestFirst(r.with(jobs, failed, notRun))
	due := slices.Concat(r.with(jobs, left), retried)
	switch {
	case only.String() != "":
		due = slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return !only.MatchString(j.command) })
		if len(due) == 0 {
			return fmt.Errorf("no job matches %q: give the name of a soak test, or part of a command in %s", only, tableFile)
		}
	case len(due) == 0:
		if jobs, err = r.begin(); err != nil {
			return err
		}
		due = jobs
	}
	began := time.Now()
	mayStart := func() bool { return *limit == 0 || time.Since(began) < *limit }
	err = r.runJobs(due, mayStart)
	// A job that keeps failing holds the round open, and must not keep the others from judging new commits.
	heldOpen := len(r.with(retried, failed, notRun)) > 0 && len(r.with(jobs, left)) == 0
	if err == nil && heldOpen && only.String() == "" {
		err = r.runJobs(r.passedOnOtherCommits(jobs), mayStart)
	}
	return errors.Join(err, r.summarize(jobs))
}

func currentCommit() string {
	commit, _ := exec.Command("git", "describe", "--always", "--dirty").Output() // An archive has none.
	return strings.TrimSpace(string(commit))
}

func lockFolder(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another make soak uses %s: stop it, or give another DIR: %w", dir, err), lock.Close())
	}
	return lock, nil
}

func (r *round) file() string { return filepath.Join(r.dir, "round.json") }

func (r *round) logOf(j job) string {
	return filepath.Join(r.dir, "logs", fmt.Sprintf("%.6x.log", sha256.Sum256([]byte(j.command))))
}

// open reads the saved round or begins the first, and returns its jobs.
func (r *round) open() ([]job, error) {
	text, err := os.ReadFile(r.file())
	if errors.Is(err, fs.ErrNotExist) {
		return r.begin()
	}
	if err == nil {
		r.Results = map[string]result{}
		err = json.Unmarshal(text, r)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: delete %s to begin a new round", err, r.file())
	}
	return listJobs(r.FirstSeed)
}

// begin starts a round with seeds that no earlier one had, and returns its jobs.
func (r *round) begin() ([]job, error) {
	r.FirstSeed, r.Results = uint64(time.Now().Unix())*seedsOfASlice, map[string]result{}
	if err := errors.Join(os.RemoveAll(filepath.Join(r.dir, "logs")), r.save()); err != nil {
		return nil, err
	}
	return listJobs(r.FirstSeed)
}

func (r *round) save() error {
	text, err := json.MarshalIndent(r, "", "\t")
	if err != nil {
		return err
	}
	if err := os.WriteFile(r.file()+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(r.file()+".new", r.file())
}

// with returns the jobs that have one of the outcomes.
func (r *round) with(jobs []job, outcomes ...outcome) []job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return !slices.Contains(outcomes, r.Results[j.command].Outcome) })
}

// oldestFirst sorts jobs by the time of their last run.
func (r *round) oldestFirst(jobs []job) []job {
	slices.SortStableFunc(jobs, func(a, b job) int { return r.Results[a.command].Began.Compare(r.Results[b.command].Began) })
	return jobs
}

// passedOnOtherCommits returns those jobs in an order by which short starts reach each in turn.
func (r *round) passedOnOtherCommits(jobs []job) []job {
	current := currentCommit()
	return r.oldestFirst(slices.DeleteFunc(r.with(jobs, passed), func(j job) bool { return r.Results[j.command].Commit == current }))
}

// runJobs runs one job that waits for real servers at a time. Beside it, two that compute get the idle processor
// time: many of those use one core only.
func (r *round) runJobs(jobs []job, mayStart func() bool) error {
	waiting, computing := make(chan job, len(jobs)), make(chan job, len(jobs))
	for _, j := range jobs {
		if j.computes {
			computing <- j
		} else {
			waiting <- j
		}
	}
	close(waiting)
	close(computing)
	queues := [...]chan job{waiting, computing, computing}
	var errs [len(queues)]error
	var workers sync.WaitGroup
	for i, queue := range queues {
		workers.Go(func() {
			for j := range queue {
				if errs[i] == nil && mayStart() {
					errs[i] = r.runJob(j)
				}
			}
		})
	}
	workers.Wait()
	return errors.Join(errs[:]...)
}

var (
	skipped      = regexp.MustCompile(`(?m)^\s*--- SKIP: `)
	selectedNone = regexp.MustCompile(`(?m)^ok .*\[no tests to run\]`)
)

// runJob runs a job, and saves its result. The job's failure is a result, and not an error.
func (r *round) runJob(j job) error {
	if err := os.MkdirAll(filepath.Dir(r.logOf(j)), 0o755); err != nil {
		return err
	}
	log, err := os.Create(r.logOf(j))
	if err != nil {
		return err
	}
	res := result{Outcome: passed, Began: time.Now(), Commit: currentCommit()}
	cmd := exec.Command("sh", "-c", j.command)
	if j.computes {
		cmd = exec.Command("nice", "-n", "19", "sh", "-c", j.command)
		cmd.Env = append([]string{"GOGC=400"}, os.Environ()...) // As for the computing tier in the Makefile.
	}
	cmd.Stdout, cmd.Stderr = log, log
	exit := cmd.Run()
	res.Seconds = int(time.Since(res.Began).Seconds())
	output, err := os.ReadFile(log.Name())
	switch err = errors.Join(err, log.Close()); {
	case err != nil:
		return err
	case exit != nil || selectedNone.Match(output):
		res.Outcome = failed
	case skipped.Match(output):
		res.Outcome = notRun
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Results[j.command] = res
	_, err = fmt.Fprintf(r.out, "%-7s %5d s  %s\n", res.Outcome, res.Seconds, j.command)
	return errors.Join(err, r.save())
}

// summarize prints the state of the round. Its error has the commands of the jobs that have failed or skipped a test.
func (r *round) summarize(jobs []job) error {
	list := func(o outcome) (text string) {
		for _, j := range r.with(jobs, o) {
			text += fmt.Sprintf("\n  %s # output: %s", j.command, r.logOf(j))
		}
		return text
	}
	count := func(o outcome) int { return len(r.with(jobs, o)) }
	text := fmt.Sprintf("The round has %d jobs: %d passed, %d failed, %d not run, %d left.",
		len(jobs), count(passed), count(failed), count(notRun), count(left))
	if count(left) > 0 {
		text += " Run make soak again to continue."
	}
	_, err := fmt.Fprintln(r.out, text+r.countByCommit(r.with(jobs, passed)))
	if count(failed) > 0 {
		err = errors.Join(err, errors.New("jobs have FAILED. To repeat:"+list(failed)))
	}
	if count(notRun) > 0 {
		err = errors.Join(err, errors.New("jobs have skipped a test. Provide what their output asks for, and run make soak again:"+list(notRun)))
	}
	return err
}

// countByCommit returns a line for each commit on which some of the jobs have passed.
func (r *round) countByCommit(jobs []job) (text string) {
	var commits []string
	counts := map[string]int{}
	for _, j := range r.oldestFirst(jobs) {
		commit := cmp.Or(r.Results[j.command].Commit, "an unknown commit")
		if counts[commit] == 0 {
			commits = append(commits, commit)
		}
		counts[commit]++
	}
	for _, commit := range commits {
		text += fmt.Sprintf("\n  %d passed on %s", counts[commit], commit)
	}
	return text
}
