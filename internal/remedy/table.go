package remedy

const (
	restoreDirectory = "stop the server, move the folder etcd out of --data, and start with --restore"
	restoreDatabase  = "stop the servers, and start them with --restore and an empty --postgres-schema"
	moreDisk         = "give its disk more room"
	seeCompaction    = "see in the log why compaction fails"
	largerQuota      = "start with a larger --etcd-quota-mib"
	seeBackups       = "see in the server's log why backups stall for minutes, and check its buckets"
	lessLoad         = "lower the load, give the server more processors"
)

// table is applied from the top, so a phrase comes before any that is part of it.
var table = []wording{
	// Space and history.
	{
		phrase:   "run etcdctl defrag on one member at a time, and if that frees little, compact etcd more often",
		embedded: "wait for the server to compact and defragment it, which a running backup delays",
		postgres: "delete streams",
	},
	{phrase: "compact etcd more often", postgres: "delete streams", embedded: "see in the server's log why it does not compact"},
	{phrase: "start it with --auto-compaction-retention 5m", postgres: seeCompaction, embedded: "see in the server's log why it does not compact"},
	{phrase: "check auditors and compaction", serve: "see the server's log"},
	{phrase: "history or partly empty pages", postgres: "rows of several kinds"},
	{phrase: ": may this etcd user call Status?", postgres: ": does it answer?"},
	{phrase: "or raise the quota", postgres: "or raise --postgres-quota-mib", embedded: "or " + largerQuota},
	{phrase: "raise etcd's --auto-compaction-retention above the time that a backup takes", embedded: seeBackups},
	{phrase: "raise etcd's --auto-compaction-retention", postgres: "raise --postgres-history", embedded: seeBackups},
	{phrase: "raise --auto-compaction-retention", postgres: "raise --postgres-history", embedded: "raise the server's --etcd-quota-mib if etcd is nearly full"},
	{phrase: "Free space and disarm its alarm", postgres: "Give its disk more room", embedded: "The server frees what it can. If this lasts, " + largerQuota},
	{phrase: "raise its --quota-backend-bytes, disarm its alarm, and run nova restore again", postgres: moreDisk + ", and run nova restore again", embedded: largerQuota + ", and with --restore"},

	// Processes. A command cannot tell whether a cluster on PostgreSQL is run by nova serve.
	{phrase: "run more auditors", serve: lessLoad, postgres: "run more servers or auditors"},
	{phrase: "start more auditors", serve: lessLoad, postgres: "start more servers or auditors"},
	{phrase: "Start one: nova auditor", postgres: "Start nova serve, or in a fleet nova auditor", serve: "See the log of nova serve, which may still be starting"},
	{phrase: "Start one: nova star", postgres: "Start nova serve, or in a fleet nova star", serve: "See the log of nova serve, which may still be starting"},
	{phrase: ". Two stars need two names: see --star", serve: ". That takes a few seconds after a crash"},
	{phrase: "give auditors --s3-single-put", serve: "start with --s3-single-put"},
	{phrase: "(does it run? --etcd names another)", embedded: "(does nova serve run with this --data?)"},

	// Making a cluster, and finding it.
	{
		phrase: "give it the flags that nova init was given, or stop every process and run nova init with the new ones",
		serve:  "give it the flags of the running server, or stop every server and start with the new ones",
	},
	{
		phrase:        "give its --etcd and --etcd-prefix if it is the one that is meant, run nova restore if its etcd is lost, or run nova init --beside for a second cluster in the same bucket",
		embedded:      "give its --data if it is the one that is meant, start with --restore on an empty directory if that is lost, or give another bucket",
		servePostgres: "give its --postgres if it is the one that is meant, start with --restore on an empty database if that is lost, or give another bucket",
	},
	{
		phrase:   "make one with nova init, bring a lost one back with nova restore, or give the --etcd and --etcd-prefix of the one that is meant",
		serve:    "wait until nova serve has made or restored it",
		postgres: "make one with nova serve or nova init, bring a lost one back with nova restore, or give the --postgres and --postgres-schema of the one that is meant",
	},
	{
		phrase:        "or run nova init or nova restore",
		postgres:      "or make one with nova serve or nova init, or bring a lost one back with nova restore",
		servePostgres: "or " + restoreDatabase,
	},
	{
		phrase: "give the --etcd and --etcd-prefix of the cluster that is meant, or add the bucket with nova init --beside, given the same buckets",
		serve:  "give the buckets of this cluster",
	},
	{phrase: "add it with nova init, given the same buckets", serve: "to add it, start nova serve with it at the end of --standard-bucket or --express-bucket"},
	{phrase: "nova init adds a new one", serve: "nova serve adds a new one that it is started with"},
	{phrase: "that of nova init?", serve: "that of the first start?"},
	{phrase: "another --etcd or --etcd-prefix meant", embedded: "another --data meant", postgres: "another --postgres meant"},

	// Restoring.
	{
		phrase:        "nova restore has replaced this etcd: start the process with the restored one, or run nova restore again if it did not finish",
		embedded:      "the cluster was restored elsewhere: use that server. To go on here, " + restoreDirectory,
		servePostgres: "the cluster was restored elsewhere: give that --postgres, or " + restoreDatabase,
	},
	{phrase: "restore into an empty etcd, or choose another prefix", embedded: restoreDirectory, postgres: "restore into an empty --postgres-schema"},
	{phrase: "run nova restore into an empty prefix", embedded: restoreDirectory, servePostgres: restoreDatabase, postgres: "run nova restore into an empty --postgres-schema"},
	{phrase: "run nova restore again", serve: "start with --restore again"},
	{phrase: "run nova restore", embedded: restoreDirectory, servePostgres: restoreDatabase},
	{phrase: "gone for good needs --lost-bucket", serve: "gone for good goes into --lost-bucket, and out of the other flags"},
	{phrase: "stop them or give --force", serve: "stop them"},
	{phrase: "nova verify with its --data", postgres: "nova verify with its --postgres and --bucket"},

	// Names. After these, the word etcd becomes PostgreSQL.
	{phrase: "their etcd", postgres: "their metastore"},
	{phrase: "its etcd", postgres: "its metastore"},
	{phrase: "this etcd", postgres: "this database"},
	{phrase: "etcd's prefix", postgres: "PostgreSQL's schema"},
	{phrase: "--etcd and --etcd-prefix", postgres: "--postgres and --postgres-schema"},
	{phrase: "--etcd-prefix", postgres: "--postgres-schema"},
}
