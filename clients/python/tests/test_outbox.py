"""Adding in a transaction, with real drivers and a real relay."""

import asyncio
from datetime import UTC, datetime, timedelta
from functools import partial

import asyncpg
import psycopg
import pytest
import sqlalchemy.orm
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from support import reaches, until, working

from tsq import AsyncQueue, Client, NewJob, Queue, RefusedError, ResultError

DATA = {"text": "%s :rows $1 ' \0 ü"}


def test_a_job_is_added_only_if_its_transaction_commits(postgres, outbox_table, topic, url):
    queue = Queue(topic, url, order_by="key", outbox_table=outbox_table)
    async_queue = AsyncQueue(topic, url, outbox_table=outbox_table)
    target = conninfo_to_dict(postgres)
    engine = {
        "url": "postgresql+psycopg://",
        "connect_args": target,
        "poolclass": sqlalchemy.NullPool,
    }
    added = {"rollback": [], "commit": []}
    queue.declare()

    async def add(end):
        with (
            psycopg.connect(postgres) as db,
            sqlalchemy.orm.Session(sqlalchemy.create_engine(**engine)) as session,
        ):
            with pytest.raises(ValueError, match="NUL"):
                queue.add(1, id="\0", transaction=db)
            for given, owner in (db, db), (db.cursor(), db), (session, session):
                added[end].append(queue.add(DATA, transaction=given))
                assert queue.find(added[end][-1].id, transaction=given).data == DATA
                getattr(owner, end)()
        for db in (
            await psycopg.AsyncConnection.connect(postgres),
            AsyncSession(create_async_engine(**engine)),
        ):
            with pytest.raises(TypeError, match="AsyncQueue"):
                queue.add(DATA, transaction=db)
            added[end].append(await async_queue.add(DATA, transaction=db))
            assert (await async_queue.find(added[end][-1].id, transaction=db)).data == DATA
            await getattr(db, end)()
            await db.close()
        db = await asyncpg.connect(postgres, host=target["host"], port=target.get("port"))
        await db.execute("begin")
        added[end].append(await async_queue.add(DATA, transaction=db))
        assert (await async_queue.find(added[end][-1].id, transaction=db)).data == DATA
        await db.execute(end)
        await db.close()

    for end in added:
        asyncio.run(add(end))
    published = Queue(topic, url)
    for job in added["commit"]:
        assert (job.status, reaches(published, job.id, "waiting").data) == ("outbox", DATA)
    assert [published.find(job.id) for job in added["rollback"]] == [None] * 6

    with psycopg.connect(postgres) as db:
        jobs = [
            NewJob(1, id="a", key="k"),
            NewJob(2, id="a", key="k", name="n", delay=600, replace=True),
        ]
        db.row_factory = psycopg.rows.dict_row
        queue.add(0, id="unsent", transaction=db)
        cancelled = "unsent", added["commit"][0].id
        for id in cancelled:
            assert queue.cancel(id, transaction=db) == "outbox"
            assert queue.find(id, transaction=db) is None
        queue.add_bulk(
            [*jobs, NewJob("duplicate", id="a", key="k", skip_if_taken=True)], transaction=db
        )
        row = queue.find("a", transaction=db)
        assert (row.state, row.data, row.key, row.name) == ("outbox", 2, "k", "n")
    found = reaches(published, "a", "delayed")
    assert (found.data, found.key, found.name) == (2, "k", "n")
    assert abs((found.due - row.due).total_seconds()) < 60
    until(lambda: [published.find(id) for id in cancelled] == [None, None])


def test_reuse_id_passes_through_the_outbox(postgres, outbox_table, topic, url):
    queue = Queue(topic, url, lease=5, outbox_table=outbox_table)
    queue.add("first", id="a")
    with working(queue, lambda job: None):
        reaches(queue, "a", "finished")
    with psycopg.connect(postgres) as db:
        queue.add("second", id="a", reuse_id=True, transaction=db)
    assert reaches(Queue(topic, url), "a", "waiting").data == "second"


def test_no_call_answers_with_the_earlier_job_for_one_that_was_set_aside(
    postgres, outbox_table, topic, url
):
    queue = Queue(topic, url, keep_results=True, outbox_table=outbox_table)
    with psycopg.connect(postgres, autocommit=True) as db, working(queue, lambda job: job.data):
        assert queue.result(queue.add("January", id="a").id) == "January"
        queue.add("February", id="a", transaction=db)
        calls = queue.result, queue.find, lambda id, **given: next(queue.watch(id, **given))
        for call in calls:
            with pytest.raises(ResultError, match=r"set it aside.*ID_TAKEN"):
                call("a", transaction=db)
            with pytest.raises(ValueError, match="pass a connection"):
                call("a")

        db.execute(f"CREATE ROLE {topic}; GRANT USAGE ON SCHEMA {topic} TO {topic}")
        db.execute(f"GRANT SELECT, INSERT ON {outbox_table} TO {topic}; SET ROLE {topic}")
        for call in calls:
            with pytest.raises(psycopg.errors.InsufficientPrivilege, match="needs SELECT on"):
                call("a", transaction=db)
        db.execute("RESET ROLE")

        queue.add("February", id="a", reuse_id=True, transaction=db)
        assert queue.result("a", transaction=db) == "February"
        db.execute(f"UPDATE {outbox_table}_failed SET failed_at = failed_at - interval '1 minute'")
        queue.add("March", id="a", reuse_id=True, transaction=db)
        assert queue.result("a", transaction=db) == "March"


def test_a_row_that_was_set_aside_for_its_due_time_hides_the_earlier_job(
    postgres, outbox_table, topic, url
):
    queue = Queue(topic, url, keep_results=True, outbox_table=outbox_table)
    first, second = (datetime.now(UTC) + timedelta(days=days) for days in (14, 21))
    queue.add(1, id="a", delay=first)
    with psycopg.connect(postgres, autocommit=True) as db:
        queue.add(1, id="a", delay=second, transaction=db)
        for call in queue.result, queue.find, lambda id, **given: next(queue.watch(id, **given)):
            with pytest.raises(ResultError, match=r"set it aside.*another due time"):
                call("a", transaction=db)
        Queue(topic, url).add(1, id="a", delay=second, replace=True)
        assert abs(queue.find("a", transaction=db).due - second) < timedelta(seconds=1)


def test_a_missing_table_names_the_option(postgres, topic, url, caplog):
    with psycopg.connect(postgres) as db, pytest.raises(psycopg.errors.UndefinedTable):
        Queue(topic, url, outbox_table="missing").add(1, transaction=db)
    assert caplog.text.count("option outbox_table") == 1


class Cursor(list):
    def execute(self, text, values):
        self.append(text)


def test_a_row_is_refused_if_it_exceeds_the_limit_of_nsqd(topic, url):
    cursor, large = Cursor(), "x" * 2**20
    for write in Queue(topic, url).add, partial(Client(url).publish, topic):
        with pytest.raises(RefusedError, match=r"MSG_TOO_BIG.*is 1048576 in nsqd"):
            write(large, transaction=cursor)
        write(large[:-1000], transaction=cursor)
    assert len(cursor) == 2


def test_a_queue_that_names_its_outbox_waits_without_it_only_for_its_own_jobs(topic, url):
    own, other = (Queue(topic, url, keep_results=True, outbox_table="tsq.outbox") for _ in "ab")
    with working(own, lambda job: job.data):
        assert own.result(own.add("July", id="export").id) == "July"
    for wait in other.result, other.watch:
        with pytest.raises(ValueError, match="another process may have job 'export' in the outbox"):
            wait("export")


def test_a_transaction_does_not_need_nsqd(listener_url, caplog):
    queue, cursor = Queue("mail", listener_url, lease=1), Cursor()
    assert (queue.add(1, transaction=cursor).status, len(cursor)) == ("outbox", 1)
    with pytest.raises(RefusedError, match=r"MSG_TOO_BIG.*--max-msg-size"):
        queue.add("x" * 2**20, transaction=cursor)
    assert len(cursor) == 1
    until(lambda: "cannot declare the queue yet" in caplog.text)


def test_a_direct_change_is_refused_if_an_older_row_could_undo_it(topic, url):
    named, writer = Queue(topic, url, outbox_table="tsq.outbox"), Queue(topic, url)
    writer.add(0, id="a")
    writer.add(1, id="a", replace=True, transaction=Cursor())
    for queue in named, writer:
        replace = partial(queue.add, 2, replace=True)
        for change in replace, queue.cancel, partial(queue.update, data=2):
            with pytest.raises(ValueError, match="transaction="):
                change(id="a")
    assert Queue(topic, url).find("a").data == 0
    assert writer.add(2, id="b", replace=True).status == "added"
    own = named.add(3).id
    assert named.update(own, data=4) and named.cancel(own)


@pytest.mark.parametrize("order_by", ["key", "json:/account"])
def test_a_direct_add_is_refused_if_it_could_overtake_a_row(topic, url, order_by):
    writer = Queue(topic, url, order_by=order_by)
    data, key = {"account": 7}, "k" if order_by == "key" else None
    writer.add(data, key=key)
    writer.add(data, key=key, transaction=Cursor())
    for queue in writer, Queue(topic, url, outbox_table="tsq.outbox"):
        with pytest.raises(ValueError, match="could overtake a row"):
            queue.add(data, key=key)
        assert queue.add(data, key=key, delay=600).status == "added"
    assert writer.counts().waiting == 1
