// Package start decides what a nova serve does before it serves, and after its metastore has changed
// under it. It is pure: server.life gathers the facts, and performs the action.
//
// An unattended server, which has Recover or TakeOver, keeps five rules:
//  1. If one metastore and the bucket work, and no other metastore serves the cluster, service resumes.
//  2. A state that can pass ends no process.
//  3. Two metastores never end each other in turns: each asks first, and yields to one that serves,
//     restores or has the better claim.
//  4. A database that never served the cluster, and has seen it served elsewhere, never takes over unasked.
//  5. A start that is refused has disturbed nobody: what can be checked without the rows precedes the restore.
//
// No record depends on these rules. Generations and terms protect the records, whoever takes over.
package start

// Mode is what the flags allow.
type Mode uint8

// The modes.
const (
	Plain       Mode = iota
	RestoreOnce      // --restore with --data: only a person empties a directory
	Recover          // --restore with --postgres
	TakeOver         // --take-over, which has --data
	modes
)

// Unattended reports whether the server deals with a lost or outdated metastore by itself.
func (m Mode) Unattended() bool { return m == Recover || m == TakeOver }

// Metastore is how the rows compare with the buckets' clusters, generations, terms and change log.
// Empty and Current hold until Create or Serve, which compare before they write, have found otherwise.
type Metastore uint8

// The states of a metastore.
const (
	Empty      Metastore = iota
	Lost                 // it is empty, and the buckets hold a cluster or the flags name one
	Unfinished           // it holds an unfinished restore
	Foreign              // it holds another cluster than the one that this process has served
	Current              // it holds the cluster
	SetBack              // it lacks a change that was acted on
	Forked               // another metastore has taken a later term
	Superseded           // a restore has begun a later generation, whether or not it has finished
	metastores
)

// Outdated reports whether the metastore holds rows of the cluster that may not be served.
func (m Metastore) Outdated() bool { return m == SetBack || m == Forked || m == Superseded }

// Format is how the format of a Current metastore compares with this release's. It is UpToDate until Serve, which
// makes every other check first, or the check of a database that has moved has found otherwise.
type Format uint8

// The results.
const (
	UpToDate  Format = iota
	OldOwn           // no other process has this metastore
	OldShared        // only a person knows that all other processes are stopped, and that none is to be rolled back
)

// Attempt is how an unfinished restore compares with the newest generation in the buckets.
type Attempt uint8

// The results.
const (
	Overtaken Attempt = iota // another restore has begun since, or that is not known
	Later                    // it began later than that generation, and has not written its own
	Newest                   // that generation is its own, so no server is left that it could end
	attempts
)

// Place is what a metastore knows of its own past.
type Place uint8

// The places.
const (
	Unmarked Place = iota // nothing
	Original              // servers have used it where it is, or use it now
	Moved                 // it is a copy, or a promoted standby
	Excluded              // it has seen the cluster served elsewhere; see Decision.Mark
	places
)

// Others is the strongest answer to the question, asked through the buckets, who runs the cluster.
type Others uint8

// The answers, from the weakest.
const (
	NotAsked Others = iota
	Nobody
	Disconnected // a process whose metastore does not answer
	Rival        // a server that restores, or starts with a better claim; or somebody has just written
	Operator     // nova restore, whose servers are yet to be started
	Serving      // a process whose metastore works
	answers
)

// Failure is how the last step has failed.
type Failure uint8

// The failures.
const (
	None       Failure = iota
	Unanswered         // the metastore or a bucket gives no answer
	Temporary          // another try may end differently
	Lasting            // it ends only if somebody changes the flags, the buckets or the metastore
	Fatal              // a part of the running server has failed, and not for its metastore or buckets
	failures
)

// Facts is all that a decision rests on.
type Facts struct {
	Mode      Mode
	Served    bool // this process has served the cluster
	Failure   Failure
	Metastore Metastore
	Attempt   Attempt // if Metastore is Unfinished, and a directory: another's restore may be filling a database
	Format    Format
	Place     Place
	Others    Others
	// Expected says that another metastore may be about to return: within the grace period, it was heard
	// to serve or to be restored by an operator, its processes were first heard to be stranded, or its
	// generation was first seen.
	Expected bool
}

// Action is what the server does next.
type Action uint8

// The actions. After Ask and Upgrade, the decision is made again. After Wait, all facts are gathered again.
const (
	Serve Action = iota
	Create
	Restore
	Upgrade
	Ask
	Wait
	Refuse
)

// Reason is why. It names no address, so clients may read it.
type Reason string

// The reasons.
const (
	HasCluster      Reason = "the metastore holds the cluster"
	NoCluster       Reason = "there is no cluster yet"
	NoAnswer        Reason = "the metastore or the bucket does not answer"
	Failed          Reason = "the last attempt has failed"
	OtherCluster    Reason = "the metastore now holds another cluster"
	NeedsPerson     Reason = "the metastore is lost or outdated, and the flags allow no restore"
	Told            Reason = "the server takes the cluster over"
	Resumed         Reason = "the server continues its interrupted restore"
	MayRunElsewhere Reason = "the server is checking that no other server runs this cluster"
	SeenElsewhere   Reason = "this database has never served the cluster, which was seen to run on another database"
	ServedElsewhere Reason = "the cluster runs on another metastore"
	Contested       Reason = "a server on another metastore is starting or restoring the cluster"
	MayReturn       Reason = "the cluster's last metastore may return"
	OldFormat       Reason = "the cluster has an old format"
	NeedsUpgrade    Reason = "the cluster has an old format, and needs nova upgrade"
	Silence         Reason = "no other metastore serves the cluster"
)

// Decision is the result of Decide.
type Decision struct {
	Action Action
	Reason Reason
	// Mark makes the database Excluded. Restarts would otherwise ask until the cluster is silent.
	Mark bool
	// Quick says that no old process can read the rows while Restore loads them: a directory has only
	// this one, and a database is set back only by a new run, which they notice at their next request.
	Quick bool
}

// Decide returns the next step.
func Decide(f Facts) Decision {
	unattended := f.Mode.Unattended()
	// A metastore that has changed under a process can change back. So can the answers to --take-over,
	// whose restart on a new directory would take over again.
	stays := unattended && f.Served
	told := f.Mode == TakeOver && !f.Served
	switch {
	case f.Failure == Unanswered:
		return Decision{Action: Wait, Reason: NoAnswer}
	case f.Failure != None:
		return waitIf(f.Failure == Temporary && unattended || f.Failure == Lasting && stays, Failed)
	case f.Metastore == Foreign:
		return waitIf(stays, OtherCluster)
	case f.Metastore == Empty && !f.Served:
		return Decision{Action: Create, Reason: NoCluster}
	case f.Metastore == Current && (f.Place == Original || f.Place == Unmarked):
		return f.serve(HasCluster)
	case f.Metastore != Current && f.Mode == Plain, f.Metastore.Outdated() && !unattended:
		return Decision{Action: Refuse, Reason: NeedsPerson}
	case f.Metastore == Lost && told:
		return Decision{Action: Restore, Reason: Told, Quick: true}
	case f.Metastore == Unfinished && f.Mode != Recover && (f.Attempt == Newest || f.Attempt == Later && told):
		return Decision{Action: Restore, Reason: Resumed, Quick: true}
	}
	stranger := f.Mode == Recover && !f.HasClaim()
	switch {
	case stranger && f.Place == Excluded:
		return waitIf(stays, SeenElsewhere)
	case f.Others == NotAsked && f.Metastore == Current && f.Format == OldShared: // nova upgrade asks, and would yield to this server.
		return Decision{Action: Wait, Reason: NeedsUpgrade}
	case f.Others == NotAsked:
		return Decision{Action: Ask, Reason: MayRunElsewhere}
	case f.Others != Nobody && !unattended:
		return Decision{Action: Refuse, Reason: ServedElsewhere}
	case f.Others == Serving:
		d := waitIf(stays || !stranger, ServedElsewhere)
		d.Mark = stranger
		return d
	case f.Others == Rival, f.Others == Operator:
		return Decision{Action: Wait, Reason: Contested}
	case f.Expected && unattended:
		return Decision{Action: Wait, Reason: MayReturn}
	case f.Metastore == Current:
		return f.serve(Silence)
	}
	return Decision{Action: Restore, Reason: Silence, Quick: f.Mode != Recover || f.Metastore == SetBack}
}

// serve is the decision for a metastore that may be served once it has this release's format.
func (f Facts) serve(why Reason) Decision {
	switch f.Format {
	case OldOwn:
		return Decision{Action: Upgrade, Reason: OldFormat}
	case OldShared:
		return Decision{Action: Wait, Reason: NeedsUpgrade}
	default:
		return Decision{Action: Serve, Reason: why}
	}
}

// HasClaim reports whether the metastore has served the cluster, or has rows and has taken the place of
// one that did under this process, as after a failover. Of two that ask at once, such a one goes first.
func (f Facts) HasClaim() bool {
	return f.Metastore != Empty && f.Metastore != Lost && (f.Place == Original || f.Served)
}

func waitIf(passes bool, why Reason) Decision {
	if passes {
		return Decision{Action: Wait, Reason: why}
	}
	return Decision{Action: Refuse, Reason: why}
}
