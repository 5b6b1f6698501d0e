package remedy

const (
	restoreDirectory = "stop the server, move the folder etcd out of --data, and start with --restore"
	restoreSchema    = "stop the servers, and start them with --restore and an empty --postgres-schema"
	largerQuota      = "start with a larger --etcd-quota-mib, on a disk with room for it"
	seeCompaction    = "see in the server's log why the metastore's history is not compacted"
	stillStarting    = "See the log of nova serve, which may still be starting"
)

// Space and history. A directory with Pebble gets only RaiseQuota and KeepHistory.
var (
	Defragment = Advice{
		usual:     "run etcdctl defrag on one member at a time, and if that frees little, compact etcd more often",
		directory: "wait for the server to compact and defragment it, which a running backup delays",
	}
	CompactMore     = Advice{usual: "compact etcd more often", directory: seeCompaction}
	StartCompaction = Advice{usual: "start it with --auto-compaction-retention 5m", directory: seeCompaction, postgres: seeCompaction}
	RaiseQuota      = Advice{usual: "raise the quota", directory: largerQuota, postgres: "raise --postgres-quota-mib"}
	AllowStatus     = Advice{usual: "let this etcd user call Status", directory: "check that it answers", postgres: "check that it answers"}
	KeepHistory     = Advice{
		usual:     "raise etcd's --auto-compaction-retention above the time that a backup takes",
		directory: "see in the server's log why reads or backups stall, and raise its --etcd-history, or its --etcd-quota-mib if the metastore is nearly full",
		postgres:  "raise --postgres-history above the time that a backup takes",
	}
	MakeRoom = Advice{
		usual:     "free space or raise etcd's --quota-backend-bytes, and disarm its alarm",
		directory: "let the server free what it can, or " + largerQuota,
		postgres:  "give PostgreSQL's disk more room",
	}
)

// Processes.
var (
	MoreAuditors = Advice{usual: "run more auditors", directory: "lower the load, give the server more processors", postgres: "run more servers or auditors"}
	StartAuditor = Advice{usual: "Start one: `nova auditor`", serve: stillStarting, postgres: "Start nova serve, or in a fleet `nova auditor`"}
	StartStar    = Advice{usual: "Start one: `nova star`", serve: stillStarting, postgres: "Start nova serve, or in a fleet `nova star`"}
	NameStars    = Advice{usual: "each server needs its own name: give another --star", serve: "that takes a few seconds after a crash"}
	FindEtcd     = Advice{usual: "does it run? --etcd names another", directory: "the server is probably not running: start nova serve with this --data"}
)

const restoreMayRun = "a restore may be running. If so, try again when it has ended. "

// Making a cluster, and finding it.
var (
	AgreeOnDials = Advice{
		usual: "give it the flags that nova init was given, or stop every process and run `nova init` with the new ones",
		serve: "give it the flags of the running server, or stop every server and start with the new ones",
	}
	FindMetastore = Advice{
		usual:         "give its --etcd and --etcd-prefix if it is the one that is meant, run `nova restore` if its etcd is lost, or run `nova init --beside` --name NAME for a second cluster in the same bucket",
		postgres:      "give its --postgres and --postgres-schema if it is the one that is meant, run `nova restore` if that is lost, or run `nova init --beside` --name NAME for a second cluster in the same bucket",
		directory:     "if the directory was lost, and no other nova serve uses the bucket, start with --restore; otherwise check --data and --bucket",
		servePostgres: "if the database was lost, start with --restore; otherwise check --postgres and --bucket",
	}
	// AwaitRestore is FindMetastore for a process that only opens the cluster, while another may be about to restore it.
	AwaitRestore = Advice{
		usual:         restoreMayRun + "Otherwise " + FindMetastore.usual,
		postgres:      restoreMayRun + "Otherwise " + FindMetastore.postgres,
		directory:     restoreMayRun + "Otherwise check --data",
		servePostgres: FindMetastore.servePostgres,
	}
	MakeCluster = Advice{
		usual:         "make one with `nova init` --name NAME, bring a lost one back with `nova restore`, or give the --etcd and --etcd-prefix of the one that is meant",
		postgres:      "make one with nova serve or `nova init` --name NAME, bring a lost one back with `nova restore`, or give the --postgres and --postgres-schema of the one that is meant",
		directory:     "wait until nova serve has made or restored it",
		servePostgres: "check --postgres, or start with --restore if the database was lost",
	}
	OtherMetastore = Advice{usual: "give another --etcd or --etcd-prefix", directory: "give another --data", postgres: "give another --postgres or --postgres-schema"}
	AddBucket      = Advice{
		usual: "add it with `nova init`, given the same buckets",
		serve: "to add it, start nova serve with it at the end of --standard-bucket or --express-bucket",
	}
	ShareBucket = Advice{
		usual: "give the metastore of the cluster that is meant, or add the bucket with `nova init --beside`, given the same buckets",
		serve: "give the buckets of this cluster",
	}
)

// Restoring.
var (
	Restore = Advice{
		usual:     "run nova restore into an empty prefix",
		postgres:  "run nova restore into an empty --postgres-schema",
		directory: restoreDirectory, servePostgres: restoreSchema,
	}
	RestoreInPlace = Advice{
		usual:     Restore.usual,
		postgres:  "start nova serve with --restore, or " + Restore.postgres,
		directory: restoreDirectory, servePostgres: "start with --restore",
	}
	RestoreAgain = Advice{usual: "run `nova restore` again", serve: "start with --restore again"}
	StopRunning  = Advice{usual: "if their metastore is really lost, stop them or give --force, which gives up what they store from now on", serve: "stop them first, or check --bucket"}
	LostBucket   = Advice{
		usual: "a bucket that is gone for good needs --lost-bucket, which gives up what only it holds",
		serve: "a bucket that is gone for good goes into --lost-bucket, and out of the other flags: that gives up what only it holds",
	}
	AfterRestore = Advice{
		usual: "start the servers and auditors with this metastore, and run `nova verify`",
		serve: "the server starts now: run `nova verify`",
	}
)
