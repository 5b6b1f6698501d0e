"""A worker on S2's Python client (the package s2-sdk). docs/workers.md explains workers.

It copies the records of all streams with a prefix into an SQLite database. It saves its
positions in the same transaction as the records, so each record is stored exactly once.

It stops after any restore of the cluster. If that was an ordinary restore, which loses no
record, empty the table `origin` and start the worker again.
"""

import asyncio, json, os, sqlite3, sys, time, urllib.parse, urllib.request
from s2_sdk import S2, Endpoints, ReadLimit, Retry, S2Error, S2ServerError, SeqNum

SERVER, BASIN, PREFIX = "http://127.0.0.1:7070", "app-users", "users/"
TOKEN = os.environ.get("NOVA_TOKEN", "any")

db = sqlite3.connect("index.db")
db.executescript("""CREATE TABLE IF NOT EXISTS records (stream, body);
    CREATE TABLE IF NOT EXISTS positions (id PRIMARY KEY, stream, next, scope);
    CREATE TABLE IF NOT EXISTS origin (origin)""")

class NoRedirect(urllib.request.HTTPRedirectHandler):  # urllib would send the token to any address.
    def redirect_request(self, *_):
        return None

http = urllib.request.build_opener(NoRedirect)

def list_tails(**query):
    url = f"{SERVER}/v1/streams?tails=true&{urllib.parse.urlencode(query)}"
    request = urllib.request.Request(url, headers={"S2-Basin": BASIN, "Authorization": f"Bearer {TOKEN}"})
    with http.open(request, timeout=30) as response, db:
        page = json.load(response)
        origin = f"{page['cluster']} {page['generation']}"
        db.execute("INSERT INTO origin SELECT ? WHERE NOT EXISTS (SELECT * FROM origin)", (origin,))
    if db.execute("SELECT * FROM origin").fetchone() != (origin,):
        sys.exit("the positions are of another cluster, or from before a restore")
    return page

async def read(stream, position, tail):
    try:
        batch = await stream.read(start=SeqNum(position), limit=ReadLimit(count=tail - position))
    except S2ServerError as error:
        if error.code != "lost":
            raise
        return [], position + 1  # The client does not say where the loss ends.
    records = [r for r in batch.records if r.seq_num < tail]
    return records, records[-1].seq_num + 1 if records else tail

async def catch_up(basin, name, id, scope, position, tail):
    for _ in range(10):  # then the other streams get their turn
        records, end = await read(basin.stream(name), position, tail)
        # The client cannot send If-Match, so confirm that the name still has this stream.
        if [s["id"] for s in list_tails(prefix=name, limit=1)["streams"]] != [id]:
            return
        if skipped := end - position - len(records):
            print(f"{name!r}: {skipped} records from {position} on are gone", file=sys.stderr)
        with db:
            for record in records:
                if not any(header == b"" for header, _ in record.headers):  # no trim or fence
                    db.execute("INSERT INTO records VALUES (?, ?)", (name, record.body))
            db.execute("REPLACE INTO positions VALUES (?, ?, ?, ?)", (id, name, end, scope))
        if (position := end) == tail:
            return

async def one_round(basin, failed):
    unseen = {id: rest for id, *rest in db.execute("SELECT * FROM positions")}
    name, page = "", {"has_more": True}
    while page["has_more"]:
        page = list_tails(prefix=PREFIX, start_after=name)
        for stream in page["streams"]:
            name, id, tail = stream["name"], stream["id"], stream.get("min_tail", 0)
            _, position, _ = unseen.pop(id, (name, 0, None))
            if tail < position:
                sys.exit(f"{name!r} lacks records that were processed: was a snapshot put back?")
            pause, retry_at = failed.get(id, (2, 0))
            if tail > position and time.monotonic() >= retry_at:
                try:
                    await catch_up(basin, name, id, page["scope"], position, tail)
                    failed.pop(id, None)
                except S2Error as error:
                    print(f"{name!r}: {error}", file=sys.stderr)
                    failed[id] = min(2 * pause, 600), time.monotonic() + pause
    with db:  # Only a complete list with the same prefix and permissions shows that a stream is gone.
        for id, (name, position, scope) in unseen.items():
            if scope == page["scope"]:
                print(f"{name!r} was deleted, and is read up to {position}", file=sys.stderr)
                db.execute("DELETE FROM positions WHERE id = ?", (id,))

async def main():
    async with S2(TOKEN, endpoints=Endpoints(account=SERVER, basin=SERVER), retry=Retry(max_attempts=1)) as s2:
        failed = {}
        while True:
            try:
                await one_round(s2.basin(BASIN), failed)
            except OSError as error:
                print(f"the list has failed: {error}", file=sys.stderr)
            await asyncio.sleep(5)

if __name__ == "__main__":
    asyncio.run(main())
