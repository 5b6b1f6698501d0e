package clientcmd

const aboutAppend = `Appends each line of standard input to a stream, as one record. If the command fails, it says
which lines are stored, and exits with 1.

For a producer that runs for a long time, give --patience 0, and a token that may also read the
stream. The command then outlasts any outage of the server, and neither repeats nor skips a line.

Long lines
  A line that exceeds a record's 1 MiB ends the command. With --patience, the command reports the
  line and skips it. The exit code is 1 in both cases.

JSON input
  With --json or --base64, each line is a record in the API's form (docs/api.md). The command warns
  of each trim or fence among them, and of timestamps that the stream did not keep. Records get new
  sequence numbers. To keep the old ones, use nova copy.

Stopping
  After SIGINT, SIGTERM or SIGHUP, the command goes on reading a pipe, so that the program that
  writes to it can finish. It reads for up to 2 seconds, or 20 with --patience. If it can append
  nothing for half that time, it discards the rest. It reports a last line that has no newline, and
  does not store it. It then waits up to 2 seconds for acknowledgements, says how many lines are
  stored, and exits with 1. A second signal ends it at once.

If the stream is deleted
  The command notices within 5 seconds, even while its input is idle, and ends. There is one
  exception: if the stream had --delete-on-empty and its basin has --create-on-append, the command
  creates the stream again, and goes on.

If an acknowledgement is lost
  The command searches the stream for its batch. It knows the batch by a random tag, so equal lines
  from another producer do not mislead it. It sends the batch again only if the first attempt can no
  longer be stored. If it cannot find that out, it risks neither a duplicate nor a loss: it says
  which lines may be stored, and exits with 1. That happens in these cases:
  - Its token may not read the stream.
  - The records at the batch's position were trimmed meanwhile.
  - The records there equal the batch, and come from a client that sends no tags.
  - Other producers append at the same time, the server that leads the stream still runs, and the
    batch does not appear within five seconds. A proxy or another server may still deliver it.`

const aboutRead = `Writes a stream's records to standard output, one line each. It begins at the first record, unless
you give --from, --last or --since. With --follow it then waits for new records.

Reading one stream
  Without --json, the output omits trims and fences, and --last and --limit do not count them. On a
  terminal, control characters are escaped. A pipe or a file gets the exact bytes.

  If records that you asked for were trimmed or have expired, the command says so on standard error,
  unless you began at the stream's first record. With --follow, --since waits for the first record of
  that time, and --until ends the command at most 5 seconds after that time, by this machine's clock.

  After each reconnection the command fetches its last record again, to notice if the server was
  restored from an older copy. If only that record cannot be read, it warns and goes on.

Exporting many streams: --prefix P
  Instead of NAME, give --prefix to read all streams whose names begin with P. The output has every
  record that was acknowledged before the command began, except trimmed or expired records. If the
  command cannot get them all, it exits with 1. --since and --until limit an export by the records'
  timestamps.

  Each line of text has the stream's name, a tab, and one line of a record's body. A name with control
  characters is quoted. The token needs list-streams and read, and its scope limits the streams.
  Encrypted streams need one command for each key.

Running a worker: --prefix P --positions FILE --exec CMD
  A worker passes each new record of those streams to CMD at least once, in the order of its stream.
  CMD runs once for each batch of records, which it gets on standard input. If CMD exits with 0, the
  worker notes in FILE that the batch is done. So CMD must succeed only when it has stored all its
  results. What it has merely printed into a pipe is not stored yet. With --json, stream_id and seq_num
  identify a repeated record, unless the server was restored from a copy (docs/workers.md).

  Without --follow, the worker ends once it has every record that was acknowledged before it began.
  With --follow, it outlasts any outage that begins after it has first listed the streams, unless you
  limit its --patience.

  Without --exec, the records go to standard output, which must then be a file or a terminal. A file
  gets each record at least once. A crash can leave half a line there. On Linux, the next run begins a
  new line.

A worker's batches
  A batch may mix streams. It is complete after a second, at 1000 records, above 1 MiB, or when the
  worker has caught up. --limit N lowers the number of records in a batch, and does not limit the run.
  One CMD runs at a time, and each takes at least 20 ms, so a worker passes on fewer than 50,000
  records a second. To spread the work, give each worker its own prefix and FILE.

  With --json, CMD also gets trims and fences. Their only header has an empty name, so this skips them:
    jq -c 'select(.headers[0][0] != "")'

  With --deletions, a stream that is gone gets a line with the field "event", after its records. The
  event is "deleted", or "vanished" if the stream is missing after a restore or takeover. In that case
  your results may be the last copy of its records.

When CMD fails or is stopped
  A batch fails if any program in CMD fails, or if CMD stops reading in the middle of it, as head does.
  The worker then names the records and exits with 1, and its next run repeats the batch. --limit 1
  finds a record at which CMD always fails. A grep that finds nothing fails too. To allow that, write:
    { grep PATTERN || [ $? = 1 ]; }

  If CMD reads nothing and exits with 0, the batch is done, so CMD may use it only as a signal.

  If you stop the worker, its next run also repeats the current batch. The process group of CMD gets
  SIGTERM, and SIGKILL two seconds later, or at once if the worker is killed. Programs that leave the
  group survive, as they do under plain timeout. So to limit the time of a batch, write:
    --exec 'timeout --foreground -k 5 60 job'
  The children of that job are ended only if CMD then fails.

The shell of CMD
  The shell has the options -e and -o pipefail. It is /bin/sh, or bash if /bin/sh lacks pipefail, as in
  Debian 12. If neither has it, the worker refuses a CMD with a |. Nova's image has no shell, so
  copy nova into the image of your program.

The file of positions
  FILE takes about 150 bytes for each stream. With a new FILE, the worker repeats every record. The
  worker refuses a FILE that is damaged, is in use, or belongs to another cluster, as after nova copy.
  Each save replaces the file, so in a container mount its folder, and not the file itself.`

const aboutTrim = `Drops the records whose sequence numbers are below SEQUENCE. The other records keep their numbers.
At a terminal the command first says how many records it will drop, and asks. Afterwards it prints the
command that undoes the trim, and the deadline for that.`

const aboutFence = `Use this to shut out an earlier writer. The command sets the stream's fencing token to TOKEN. The
server then refuses every append that names another token with --fencing-token. It still accepts an
append that names none, so every writer must name its token.`
