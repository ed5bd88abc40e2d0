"""The limit for `uncached.mjs`: prints the lists of 25 rows a second that one thread reads from a peer's database."""

import itertools
import sqlite3
import sys
import time

SECONDS = 3
NEWEST = """SELECT * FROM tbl_ssshout WHERE int_layer_id = ? AND enm_active = 'true'
ORDER BY date_when_shouted DESC, int_ssshout_id DESC LIMIT 25"""


def main() -> None:
    database = sqlite3.connect(sys.argv[1])
    forums = itertools.cycle(database.execute("SELECT int_layer_id FROM tbl_layer").fetchall())
    lists, end = 0, time.monotonic() + SECONDS
    while time.monotonic() < end:
        database.execute(NEWEST, next(forums)).fetchall()
        lists += 1
    print(lists // SECONDS)


if __name__ == "__main__":
    main()
