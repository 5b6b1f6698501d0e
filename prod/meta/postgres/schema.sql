-- The schema of one cluster. schema.go fills in the words in braces.
-- A change of this file after a release needs a new schemaVersion.

-- head has one row. It is read from the end of its index, which stays fast while somebody's old
-- snapshot keeps the dead versions.
CREATE TABLE {nova}.head (
    rev     bigint PRIMARY KEY,
    bytes   bigint NOT NULL, -- the sum of weight() over kv
    version int    NOT NULL,
    name    text   NOT NULL  -- of the schema, as the functions spell it
) WITH (vacuum_index_cleanup = on, vacuum_truncate = off);
INSERT INTO {nova}.head VALUES (1, 0, {version}, '{name}');

-- Scans of a queue step over its dead index entries, so vacuum must not wait for a fifth of the table.
CREATE TABLE {nova}.kv (
    rev   bigint NOT NULL,
    lease bigint,
    key   bytea  PRIMARY KEY,
    val   bytea  NOT NULL
) WITH (fillfactor = 90, autovacuum_vacuum_scale_factor = 0.01, {vacuumed});
CREATE INDEX ON {nova}.kv (lease) WHERE lease IS NOT NULL;

-- A row of past existed at the revisions [rev, gone).
CREATE TABLE {nova}.past (
    rev  bigint NOT NULL,
    gone bigint NOT NULL,
    key  bytea  NOT NULL,
    val  bytea  NOT NULL,
    PRIMARY KEY (key, gone, rev)
) WITH (autovacuum_vacuum_scale_factor = 0.05, {vacuumed});
CREATE INDEX ON {nova}.past (gone);

CREATE TABLE {nova}.lease (id bigint PRIMARY KEY, ttl interval NOT NULL, expires timestamptz NOT NULL);

-- Compaction does not pass a pin that has not expired.
CREATE TABLE {nova}.pin (rev bigint PRIMARY KEY, since timestamptz NOT NULL, expires timestamptz NOT NULL);

-- horizon has one row: the oldest revision that can be read.
CREATE TABLE {nova}.horizon (oldest bigint PRIMARY KEY);
INSERT INTO {nova}.horizon VALUES (1);

-- The token names one uninterrupted run of one copy of the data. An unlogged table is empty after a
-- crash or a promotion. The start time shows a restart, and the file a dump that was loaded.
CREATE UNLOGGED TABLE {nova}.boot (token bigint NOT NULL, started timestamptz NOT NULL, file text NOT NULL);

CREATE FUNCTION {nova}.weight(key bytea, val bytea) RETURNS int LANGUAGE sql IMMUTABLE
AS 'SELECT length(key) + length(val) + {overhead}';

-- revision returns the newest revision, if this is the run in which the caller has seen _seen.
CREATE FUNCTION {nova}.revision(_token bigint, _seen bigint) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
DECLARE
    _rev bigint;
BEGIN
    SELECT (SELECT rev FROM {nova}.head ORDER BY rev DESC LIMIT 1) INTO _rev FROM {nova}.boot
    WHERE token = _token AND started = pg_postmaster_start_time() AND file = pg_relation_filepath(tableoid);
    IF _rev >= _seen THEN
        RETURN _rev;
    END IF;
    RAISE 'the server was restarted or replaced' USING ERRCODE = 'NV001';
END $$;

-- begin_write takes the lock that orders all commits, and makes this commit durable. The lock is
-- released only once the commit is visible, so the caller's next statement sees all earlier ones.
CREATE FUNCTION {nova}.begin_write() RETURNS void LANGUAGE plpgsql SET lock_timeout = '5s' AS $$
BEGIN
    IF {unsynced} THEN
        RAISE 'fsync is off' USING ERRCODE = 'NV002';
    END IF;
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE 'the isolation level is not read committed' USING ERRCODE = 'NV003';
    END IF;
    IF current_setting('synchronous_commit') NOT IN ('on', 'remote_apply') THEN
        SET LOCAL synchronous_commit = on;
    END IF;
    LOCK {nova}.boot IN EXCLUSIVE MODE;
END $$;

-- identify returns the token of this run. The first caller of a run makes it _fresh.
CREATE FUNCTION {nova}.identify(_token bigint, _seen bigint, _fresh bigint) RETURNS bigint
LANGUAGE plpgsql {planned} AS $$
DECLARE
    _current bigint;
    _locked  boolean := false;
BEGIN
    LOOP
        SELECT token INTO _current FROM {nova}.boot
        WHERE started = pg_postmaster_start_time() AND file = pg_relation_filepath(tableoid)
          AND (token <> _token OR _seen <= (SELECT max(rev) FROM {nova}.head));
        IF FOUND THEN
            RETURN _current;
        END IF;
        EXIT WHEN _locked;
        PERFORM {nova}.begin_write();
        _locked := true;
    END LOOP;
    DELETE FROM {nova}.boot;
    INSERT INTO {nova}.boot VALUES (_fresh, pg_postmaster_start_time(), pg_relation_filepath('{nova}.boot'));
    -- Nobody could renew while the server was down. A long lease, such as a pause's, does not begin again.
    UPDATE {nova}.lease SET expires = greatest(expires, clock_timestamp() + least(ttl, interval '1 minute'));
    -- Recovery shows commits that a synchronous standby may lack. This logged write waits for it.
    UPDATE {nova}.head SET bytes = bytes;
    RETURN _fresh;
END $$;

-- Each function below takes the arguments of revision() first, and returns the newest revision in the
-- first column of its last row. A STABLE function reads from one snapshot.

-- write applies transactions in turn. It returns a row for each: its revision, or 0 for a conflict.
-- _keys, _nums and _vals have an entry for each element. Those of a transaction are in four groups:
--     compares       key, revision
--     puts           key, lease or 0, value
--     deletes        key
--     range deletes  key, 0, end
-- _txns has seven numbers for each transaction: the last index of each group, the weight of its puts,
-- its lease or 0, and the lease's TTL in milliseconds.
CREATE FUNCTION {nova}.write(_token bigint, _seen bigint, _txns bigint[], _keys bytea[], _nums bigint[], _vals bytea[])
RETURNS SETOF bigint LANGUAGE plpgsql {planned} AS $$
DECLARE
    _before bigint;
    _rev    bigint;
    _grown  bigint := 0;
    _freed  bigint;
    _ttl    interval;
    _first  int;
    _ifs    int;
    _puts   int;
    _dels   int;
    _last   int := 0;
BEGIN
    PERFORM {nova}.begin_write();
    _before := {nova}.revision(_token, _seen);
    _rev := _before;
    FOR _t IN 1 .. cardinality(_txns) BY 7 LOOP
        _first := _last + 1;
        _ifs := _txns[_t];
        _puts := _txns[_t + 1];
        _dels := _txns[_t + 2];
        _last := _txns[_t + 3];
        IF _ifs >= _first THEN
            PERFORM FROM generate_series(_first, _ifs) i
            WHERE _nums[i] <> coalesce((SELECT rev FROM {nova}.kv WHERE key = _keys[i]), 0) LIMIT 1;
            IF FOUND THEN
                RETURN NEXT 0;
                CONTINUE;
            END IF;
        END IF;

        WITH kept AS (
            INSERT INTO {nova}.past
            SELECT rev, _rev + 1, key, val FROM {nova}.kv WHERE key = ANY (_keys[_ifs + 1 : _dels])
            RETURNING {nova}.weight(key, val)
        ) SELECT coalesce(sum(weight), 0) INTO _freed FROM kept;
        IF _dels > _puts AND _freed > 0 THEN
            DELETE FROM {nova}.kv WHERE key = ANY (_keys[_puts + 1 : _dels]);
        END IF;
        FOR _i IN _dels + 1 .. _last LOOP
            WITH deleted AS (
                DELETE FROM {nova}.kv WHERE key >= _keys[_i] AND key < _vals[_i] RETURNING rev, key, val
            ), kept AS (
                INSERT INTO {nova}.past SELECT rev, _rev + 1, key, val FROM deleted RETURNING {nova}.weight(key, val)
            ) SELECT _freed + coalesce(sum(weight), 0) INTO _freed FROM kept;
        END LOOP;
        IF _puts > _ifs THEN
            INSERT INTO {nova}.kv
            SELECT _rev + 1, nullif(_nums[i], 0), _keys[i], _vals[i] FROM generate_series(_ifs + 1, _puts) i
            ON CONFLICT (key) DO UPDATE SET rev = excluded.rev, lease = excluded.lease, val = excluded.val;
        END IF;
        IF _txns[_t + 5] <> 0 THEN
            _ttl := _txns[_t + 6] * interval '1 ms';
            INSERT INTO {nova}.lease VALUES (_txns[_t + 5], _ttl, clock_timestamp() + _ttl) ON CONFLICT DO NOTHING;
        END IF;

        IF _puts > _ifs OR _freed > 0 THEN
            _rev := _rev + 1;
            _grown := _grown + _txns[_t + 4] - _freed;
        END IF;
        RETURN NEXT _rev;
    END LOOP;
    IF _rev > _before THEN
        UPDATE {nova}.head SET rev = _rev, bytes = bytes + _grown WHERE rev = _before;
    END IF;
    RETURN NEXT _rev;
END $$;

-- get returns the rows that exist, each with the index of its key.
CREATE FUNCTION {nova}.get(_token bigint, _seen bigint, _keys bytea[])
RETURNS TABLE (_rev bigint, _index bigint, _val bytea) LANGUAGE plpgsql STABLE {planned} AS $$
BEGIN
    _rev := {nova}.revision(_token, _seen);
    RETURN QUERY SELECT rev, i::bigint - 1, val FROM generate_series(1, cardinality(_keys)) i,
        LATERAL (SELECT rev, val FROM {nova}.kv WHERE key = _keys[i] LIMIT 1) one;
    RETURN NEXT;
END $$;

-- scan returns the first rows of each range in order, each with the index of its range.
CREATE FUNCTION {nova}.scan(_token bigint, _seen bigint, _froms bytea[], _ends bytea[], _limits bigint[])
RETURNS TABLE (_rev bigint, _index bigint, _val bytea, _key bytea) LANGUAGE plpgsql STABLE {planned} AS $$
BEGIN
    _rev := {nova}.revision(_token, _seen);
    RETURN QUERY SELECT rev, i::bigint - 1, val, key FROM generate_series(1, cardinality(_froms)) i, LATERAL (
        SELECT rev, val, key FROM {nova}.kv WHERE key >= _froms[i] AND key < _ends[i] ORDER BY key LIMIT _limits[i]
    ) page;
    RETURN NEXT;
END $$;

-- scan_at is scan of one range at revision _at. It goes by windows of kv: without a near end, each
-- page could search all of past for a row of that revision.
CREATE FUNCTION {nova}.scan_at(_token bigint, _seen bigint, _at bigint, _from bytea, _end bytea, _limit bigint)
RETURNS TABLE (_rev bigint, _index bigint, _val bytea, _key bytea) LANGUAGE plpgsql STABLE {planned} AS $$
DECLARE
    _near bytea;
    _rows bigint;
BEGIN
    _rev := {nova}.revision(_token, _seen);
    IF _at > _rev OR _at < (SELECT max(oldest) FROM {nova}.horizon) THEN
        RAISE 'revision % is compacted, or in the future', _at USING ERRCODE = 'NV004';
    END IF;
    WHILE _limit > 0 AND _from < _end LOOP
        SELECT key INTO _near FROM {nova}.kv WHERE key >= _from AND key < _end
        ORDER BY key OFFSET greatest(_limit, 64) LIMIT 1;
        _near := coalesce(_near, _end);
        RETURN QUERY SELECT rev, 0::bigint, val, key FROM (
            (SELECT rev, val, key FROM {nova}.kv
             WHERE key >= _from AND key < _near AND rev <= _at ORDER BY key LIMIT _limit)
            UNION ALL
            (SELECT rev, val, key FROM {nova}.past
             WHERE key >= _from AND key < _near AND rev <= _at AND gone > _at ORDER BY key LIMIT _limit)
        ) merged ORDER BY key LIMIT _limit;
        GET DIAGNOSTICS _rows = ROW_COUNT;
        _limit := _limit - _rows;
        _from := _near;
    END LOOP;
    RETURN NEXT;
END $$;

CREATE FUNCTION {nova}.count_rows(_token bigint, _seen bigint, _from bytea, _end bytea, OUT _rev bigint, OUT _rows bigint)
LANGUAGE plpgsql STABLE {planned} AS $$
BEGIN
    _rev := {nova}.revision(_token, _seen);
    SELECT count(*) INTO _rows FROM {nova}.kv WHERE key >= _from AND key < _end;
END $$;

CREATE FUNCTION {nova}.state(_token bigint, _seen bigint, OUT _rev bigint, OUT _oldest bigint, OUT _bytes bigint)
LANGUAGE plpgsql STABLE {planned} AS $$
BEGIN
    _rev := {nova}.revision(_token, _seen);
    SELECT (SELECT max(oldest) FROM {nova}.horizon), bytes INTO _oldest, _bytes FROM {nova}.head WHERE rev = _rev;
END $$;

CREATE FUNCTION {nova}.health(_token bigint, _seen bigint,
    OUT _rev bigint, OUT _bytes bigint, OUT _files bigint, OUT _version text, OUT _standbys text)
LANGUAGE plpgsql {planned} AS $$
BEGIN
    SELECT s._rev, s._bytes INTO _rev, _bytes FROM {nova}.state(_token, _seen) s;
    SELECT sum(pg_total_relation_size('{nova}.' || t)) INTO _files FROM unnest({tables}) t;
    _version := split_part(current_setting('server_version'), ' ', 1);
    _standbys := current_setting('synchronous_standby_names');
END $$;

-- renew need not be durable, because identify() leaves time for another after a crash. It gives up
-- before the caller of the shortest lease does.
CREATE FUNCTION {nova}.renew(_token bigint, _seen bigint, _id bigint, OUT _rev bigint, OUT _renewed bigint)
LANGUAGE plpgsql {planned} SET lock_timeout = '500ms' AS $$
BEGIN
    _rev := {nova}.revision(_token, _seen);
    SET LOCAL synchronous_commit = off;
    UPDATE {nova}.lease SET expires = clock_timestamp() + ttl WHERE id = _id;
    GET DIAGNOSTICS _renewed = ROW_COUNT;
END $$;

-- end_leases removes lease _id and all that have expired, with their rows, at one revision.
CREATE FUNCTION {nova}.end_leases(_token bigint, _seen bigint, _id bigint) RETURNS bigint
LANGUAGE plpgsql {planned} AS $$
DECLARE
    _rev   bigint := {nova}.revision(_token, _seen);
    _ids   bigint[];
    _freed bigint;
BEGIN
    IF NOT EXISTS (SELECT FROM {nova}.lease WHERE id = _id OR expires < now()) THEN
        RETURN _rev;
    END IF;
    PERFORM {nova}.begin_write();
    _rev := {nova}.revision(_token, _seen);
    WITH ended AS (DELETE FROM {nova}.lease WHERE id = _id OR expires < now() RETURNING id)
    SELECT array_agg(id) INTO _ids FROM ended;
    WITH deleted AS (
        DELETE FROM {nova}.kv WHERE lease IS NOT NULL AND lease = ANY (_ids) RETURNING rev, key, val
    ), kept AS (
        INSERT INTO {nova}.past SELECT rev, _rev + 1, key, val FROM deleted RETURNING {nova}.weight(key, val)
    ) SELECT sum(weight) INTO _freed FROM kept;
    IF _freed IS NULL THEN
        RETURN _rev;
    END IF;
    UPDATE {nova}.head SET rev = rev + 1, bytes = bytes - _freed WHERE rev = _rev;
    RETURN _rev + 1;
END $$;

-- compact pins the newest revision for _history ms, and each revision of _read for _linger ms
-- more and an hour in all. It then raises the horizon, and deletes up to _batch rows below it.
CREATE FUNCTION {nova}.compact(_token bigint, _seen bigint, _history bigint, _read bigint[], _linger bigint, _batch bigint,
    OUT _rev bigint, OUT _deleted bigint) LANGUAGE plpgsql {planned} AS $$
DECLARE
    _oldest bigint;
    _pinned bigint;
    _passed bigint;
BEGIN
    _rev := {nova}.revision(_token, _seen);
    SET LOCAL synchronous_commit = off;
    SELECT oldest INTO _oldest FROM {nova}.horizon FOR UPDATE;
    INSERT INTO {nova}.pin VALUES (_rev, now(), now() + _history * interval '1 ms')
    ON CONFLICT (rev) DO UPDATE SET expires = pin.since + _history * interval '1 ms'
    WHERE pin.expires < pin.since + _history * interval '1 ms';
    INSERT INTO {nova}.pin
    SELECT r, now(), now() + _linger * interval '1 ms' FROM unnest(_read) r WHERE r BETWEEN _oldest AND _rev
    ON CONFLICT (rev) DO UPDATE SET expires = greatest(pin.expires, least(excluded.expires, pin.since + interval '1 hour'));

    -- A pin from the far future was dated by a wrong clock.
    SELECT rev INTO _pinned FROM {nova}.pin WHERE expires > now() AND since < now() + interval '1 hour' ORDER BY rev LIMIT 1;
    WITH expired AS (DELETE FROM {nova}.pin WHERE rev < coalesce(_pinned, _rev + 1) RETURNING rev)
    SELECT max(rev) INTO _passed FROM expired;
    IF _passed > _oldest THEN
        _oldest := _passed;
        UPDATE {nova}.horizon SET oldest = _oldest;
    END IF;
    DELETE FROM {nova}.past
    WHERE ctid = ANY (ARRAY(SELECT ctid FROM {nova}.past WHERE gone <= _oldest ORDER BY gone LIMIT _batch));
    GET DIAGNOSTICS _deleted = ROW_COUNT;
END $$;

-- vacuum_blocker describes what has kept dead rows for more than _age transactions, or returns NULL.
CREATE FUNCTION {nova}.vacuum_blocker(_token bigint, _seen bigint, _age bigint, OUT _rev bigint, OUT _who text)
LANGUAGE plpgsql {planned} AS $$
BEGIN
    _rev := {nova}.revision(_token, _seen);
    SELECT who INTO _who FROM (
        SELECT format('process %s of user %s (%s)', pid, usename, application_name), greatest(age(backend_xid),
            CASE WHEN datname IS NULL OR datname = current_database() THEN age(backend_xmin) END)
        FROM pg_stat_activity WHERE usename IS NOT NULL AND pid <> pg_backend_pid()
          AND coalesce(xact_start < now() - interval '1 s', true) -- A young snapshot only inherits its age.
        UNION ALL SELECT 'replication slot ' || slot_name, age(xmin) FROM pg_replication_slots
        UNION ALL SELECT 'prepared transaction ' || gid, age(transaction) FROM pg_prepared_xacts
    ) blockers (who, age) WHERE age > _age ORDER BY age DESC, who LIMIT 1;
END $$;
