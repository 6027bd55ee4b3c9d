"""The project in `site/`, with its worker and under real web servers."""

import re
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import django
import psycopg
import pytest
import sites
from support import TESTS, get, reaches, working

site = sites.site


@pytest.mark.parametrize("flags", [[], ["--threads"]])
def test_the_worker_runs_the_tasks_of_all_queues(site, flags):
    site.options["around"] = "shop.tasks.around"
    site.run("""
        import asyncio, datetime
        from django.utils import timezone
        echo.enqueue("usual")
        echo.using(priority=10).enqueue(text="urgent")
        due = timezone.now() + datetime.timedelta(days=30)
        assert job_options(echo, id="later").using(run_after=due).enqueue("later").id == "later"
        job_options(fail, id="fail").enqueue()
        asyncio.run(job_options(send, id="receipt").aenqueue("ann"))
    """)
    unknown = [site.queue.add({}, name=name).id for name in ("os.abort", "shop.new.task", None)]
    worker = site.worker(*flags)
    assert reaches(site.queue, "fail", "dead").error == "ValueError: attempt 2"
    assert worker.printed(r"> echo (\w+)\n", 2) == ["urgent", "usual"]
    site.queue.add({}, name="shop.tasks.export", id="export")
    for line in (
        "mail to ann as receipt",
        "around shop.tasks.send",
        "echo is SUCCESSFUL",
        "fail is FAILED",
        "exporting",
        "ROUND_HALF_UP",
    ):
        worker.printed(line)
    worker.stop()
    assert [site.queue.find(id).state for id in ("later", "export")] == ["delayed", "waiting"]
    assert {site.queue.find(id).state for id in unknown} <= {"waiting", "delayed"}


def test_tasks_know_their_job_share_caches_and_clean_up_at_the_deadline(site):
    site.run("""
        for _ in range(2):
            describe_task.using(queue_name="mail", priority=7).enqueue()
        job_options(hang, id="hang").enqueue()
    """)
    worker = site.worker("-v2", "--shutdown-timeout=0")
    assert worker.printed("described (.*)", 2) == ["mail 7 True 1", "mail 7 True 2"]
    worker.printed(r"\(shop.tasks.describe, attempt 1\) has returned")
    worker.printed("hanging")
    worker.stop()
    worker.printed("cleaned up")
    assert site.queue.find("hang").state == "waiting"


def test_a_removed_setting_is_named_until_it_is_reset(site):
    for settings, is_named in (
        ({"rate": 7}, False),
        ({}, True),
        ({"rate": None}, False),
        ({}, False),
    ):
        site.options["settings"] = settings
        command = site.worker("--declare-only", "--queues=default")
        assert command.wait() == 0
        assert re.findall("not given in TASKS: (.*)", command.output) == ["rate=7"] * is_named


def test_the_partitions_of_a_queue_are_no_removed_setting(start, listener_url):
    output = sites.Site(start, listener_url, "unused").run("""
        from unittest.mock import AsyncMock
        from tsq.django.management.commands import tsq_worker
        queue = backend.queue()
        queue._channel.other_settings = AsyncMock(return_value={"partitions": 1, "rate": 7})
        tsq_worker._set_up_log(1)
        tsq_worker._log_other_settings(queue)
    """)
    assert re.findall("not given in TASKS: (.*)", output) == ["rate=7"]


def test_the_worker_declares_schedules(site, url, topic):
    site.options["schedules"] = {
        "often": {"task": "shop.tasks.echo", "every": 1, "args": ["again"]},
        "nightly": {"task": "shop.tasks.fail", "cron": "0 2 * * *", "id": "n", "max_run_time": 45},
    }
    site.worker("--queues=default").printed("echo again")
    nightly = get(f"{url}/schedule?name={topic}.default.nightly")
    assert (nightly["zone"], nightly["max_attempts"]) == ("Europe/Berlin", 2)
    assert (nightly["id"], nightly["max_run_time"]) == ("n", "45s")


@pytest.mark.parametrize("flags", [[], ["--threads"]])
@pytest.mark.parametrize("asgiref", [None, "asgiref==3.8"])
def test_a_task_sees_what_a_command_sees_and_nothing_of_the_last_task(site, flags, asgiref):
    if asgiref:
        site.install(asgiref)  # It changes the storage of a `Local` in place.
    site.env["SHOP_SET_UP"] = "1"
    seen = site.run("""
        for one in [look_around, look_around_async] * 2:
            one.enqueue()
        look_around.call()
    """)
    assert seen == "> sees /shop/add/a de Asia/Tokyo ROUND_HALF_UP {'site': 'shop'} ['start']\n"
    worker = site.worker("--queues=default", *flags)
    assert worker.printed("> sees .*\n", 4) == [seen] * 4


@pytest.mark.parametrize("has_outbox", [False, True])
def test_rescheduling_a_task_that_has_run_says_what_to_write(site, request, has_outbox):
    if has_outbox:
        site.use_postgres(request.getfixturevalue("postgres"))
        site.options["outbox_table"] = request.getfixturevalue("outbox_table")
    with working(site.queue, lambda _: None):
        reaches(site.queue, site.queue.add({}, id="ran").id, "finished")
    output = site.run("""
        import tsq
        for _ in range(2):
            echo.get_backend().queue().cancel("ran")
            try:
                job_options(echo, id="ran").enqueue(1)
            except tsq.IdTakenError as error:
                print(error)
    """)
    # An enqueue through the outbox cannot be refused, so there the cancellation warns once.
    assert output.count("replace=True") == (1 if has_outbox else 2), output


@pytest.mark.parametrize("keeps_results", [False, True])
def test_a_repeated_enqueue_has_the_status_of_the_task_with_its_id(site, keeps_results):
    site.options["keep_results"] = keeps_results
    enqueue = """
        print(job_options(fail, id="dead", attempts=1).enqueue().status)
        print(job_options(wait_for, id="done").enqueue(".").status)
    """
    assert site.run(enqueue * 2).split() == ["READY"] * 4
    site.worker()
    reaches(site.queue, "dead", "dead")
    reaches(site.queue, "done", "finished")
    assert site.run(enqueue).split() == ["FAILED", "SUCCESSFUL"]


def test_reuse_id_frees_the_id_of_a_task_that_has_run(site, tmp_path):
    enqueue = f'job_options(wait_for, id="a", reuse_id=True).enqueue({str(tmp_path)!r})'
    site.run(enqueue)
    worker = site.worker()
    reaches(site.queue, "a", "finished")
    worker.terminate()
    worker.wait()
    site.run(enqueue)
    assert site.queue.find("a").state == "waiting"


def test_a_replacement_runs_after_the_task_that_has_started(site, tmp_path):
    enqueue = 'job_options(wait_for, id="a", replace=True).enqueue({!r})'.format
    site.run(enqueue(str(first := tmp_path / "first")))
    worker = site.worker("--queues=default", "--concurrency=2")
    worker.printed("waiting for")
    site.run(f"{enqueue('replaced')}; {enqueue(str(tmp_path))}")
    first.touch()
    assert worker.printed(r"> (\w+) for (\S+)\n", 4) == [
        (step, str(path)) for path in (first, tmp_path) for step in ("waiting", "waited")
    ]


@pytest.mark.parametrize(
    ("flags", "where"),
    [([], "on threads"), (["--processes"], "in child"), (["--max-tasks-per-child=9"], "in child")],
)
def test_on_macos_the_worker_forks_only_on_request(site, flags, where):
    source = f"""import django, sys, types
django.setup()
from tsq.django.management.commands import tsq_worker
tsq_worker.sys = types.SimpleNamespace(platform="darwin")
tsq_worker.Command().run_from_argv(["manage.py", "tsq_worker", *{flags}])"""
    site.python("-c", source).printed(f"4 at a time, {where}")


@pytest.mark.parametrize(
    ("options", "flags", "message"),
    [
        ({"URL": ""}, [], "unknown option 'URL'"),
        ({"schedules": {"a": {"task": "shop.tasks.eco", "every": 1}}}, [], "not 'shop.tasks.eco'"),
        ({"queues": {"mail": {"settings": {"rat": 1}}}}, [], "CommandError: INVALID_SETTING"),
        ({"schedules": {"a b": {}}}, [], "its name may have only letters"),
        ({}, ["--queues=mial"], "CommandError: unknown queue 'mial'"),
    ],
)
def test_a_mistake_ends_the_worker(site, options, flags, message):
    site.options |= options
    worker = site.worker(*flags)
    assert worker.wait() == 1
    assert message in worker.output


@pytest.mark.parametrize("reuse", ["never", "forever", "pool"])
def test_a_dropped_database_connection_fails_no_task(site, postgres, reuse):
    site.use_postgres(postgres, CONN_MAX_AGE=None if reuse == "forever" else 0)
    if reuse == "pool":
        site.database["OPTIONS"]["pool"] = {"min_size": 1}
    worker = site.worker()
    with psycopg.connect(postgres) as db:
        for count in 1, 2:
            reaches(site.queue, site.queue.add({}, name="shop.tasks.query").id, "finished")
            pid = int(worker.printed(r"session (\d+)", count)[-1])
            db.execute("select pg_terminate_backend(%s::int, 10000)", [pid])


@pytest.mark.parametrize(("flags", "processes"), [([], 2), (["--threads"], 1)])
def test_the_coroutines_of_a_failed_task_end_before_its_retry(site, flags, processes):
    added = site.queue.add({}, name="shop.tasks.fan_out", attempts=2, retry=0.01)
    worker = site.worker("--queues=default", "--concurrency=1", *flags)
    assert reaches(site.queue, added.id, "dead").error == "ValueError: refused"
    assert re.findall("> (hanging|cleaned up)", worker.output) == ["hanging", "cleaned up"] * 2
    assert len(set(worker.printed(r"fanning out in (\d+)", 2))) == processes


def test_a_task_that_the_relay_has_set_aside_has_failed(site, postgres, outbox_table):
    site.use_postgres(postgres)
    site.options |= {"keep_results": True, "outbox_table": outbox_table}
    site.run("""
        import pytest, tsq
        results = [job_options(echo, id="a").enqueue(month) for month in ("January", "February")]
        with pytest.raises(tsq.ResultError, match="set it aside"):
            backend.queue().result("a", timeout=20)
        results[1].refresh()
        assert results[1].status == "FAILED" and "ID_TAKEN" in results[1].errors[0].traceback
        assert backend.get_result("a").args == ["February"]
        assert backend.queue().cancel("a") is True
    """)


def test_with_an_outbox_a_task_is_part_of_the_transaction(site, postgres, outbox_table):
    site.use_postgres(postgres)
    site.options["outbox_table"] = outbox_table
    with working(site.queue, lambda _: None):
        reaches(site.queue, site.queue.add({}, id="ran").id, "finished")
    site.queue.add({}, id="published")
    site.run("""
        import asyncio
        from django.db import transaction
        for id in "undone", "done":
            with transaction.atomic():
                job_options(echo, id=id).enqueue(1)
                transaction.set_rollback(id == "undone")
        with transaction.atomic():
            job_options(echo, id="undone").enqueue(1)
            assert backend.queue().find("undone").state == "outbox"
            outcomes = [backend.queue().promote("undone"), backend.queue().update("undone", data=1)]
            assert outcomes == ["outbox", "outbox"] and not any(outcomes)
            assert backend.queue().promote("published") == "waiting"
            assert backend.queue().cancel("undone") == "outbox"
            assert backend.queue().cancel("ran") is False
        assert backend.queue().cancel("unknown") is False
        with transaction.atomic():
            assert backend.queue().cancel("published") == "outbox"
            backend.queue().add({}, id="undone")
            transaction.set_rollback(True)
        assert backend.queue().cancel("published") is True
        asyncio.run(job_options(echo, id="async").aenqueue(1))
    """)
    reaches(site.queue, "async", "waiting")
    assert site.queue.add({}, id="ran").duplicate
    assert (reaches(site.queue, "done", "waiting").name, site.queue.find("undone")) == (
        "shop.tasks.echo",
        None,
    )


def test_tasks_are_tested_without_a_server(start, listener_url):
    site = sites.Site(start, listener_url, "unused")
    site.options = {"url": listener_url}
    output = site.run("""
        import contextlib, tsq
        from django.test import override_settings
        from tsq.testing import FakeServer
        with FakeServer() as server:
            echo.enqueue("faked")
            hidden.enqueue()
            hidden.enqueue()
            generator.enqueue()
            with contextlib.suppress(TypeError):
                server.run("default", backend.run)
            try:
                task(say).enqueue("its name leads to a plain function")
            except ValueError as error:
                say(error)
        with contextlib.suppress(asyncio.CancelledError):
            backend.run(tsq.Job({}, "shop.tasks.hang", lease_lost=True))
        immediate = signals.__package__ + ".backends.immediate.ImmediateBackend"
        with override_settings(TASKS={"default": {"BACKEND": immediate}}):
            fail.enqueue()
    """)
    assert "echo faked" in output and "fail is FAILED" in output
    assert output.count("one of 1 loops, with queries on MainThread") == 2
    assert "generator is READY" in output  # Its job stays waiting.
    assert "cleaned up" in output
    assert "a worker cannot import the task shop.tasks.say" in output


GUNICORN = "-m gunicorn --workers=2 --bind=fd://{fd} shop.web:wsgi"
SERVERS = {
    "gunicorn": GUNICORN,
    "gunicorn-preload": f"{GUNICORN} --preload --threads=4",
    "gevent": f"{GUNICORN} --worker-class=gevent",
    "gevent-preload": f"{GUNICORN} --worker-class=gevent --preload --config=python:patch_early",
    "uwsgi": "-c __import__('pyuwsgi').run() --master --processes=2 --http-socket=fd://{fd}"
    " --module=shop.web:wsgi",
    "uvicorn": "-m uvicorn --fd={fd} shop.web:asgi",
}


@pytest.mark.parametrize("server", SERVERS)
def test_under_a_web_server(site, server, listener, listener_url, tmp_path):
    site.options["url"] = site.options["url"].replace("127.0.0.1", "localhost")
    fd = listener.fileno()
    web = site.python(
        *SERVERS[server].format(fd=fd).split(), pass_fds=[fd], env={"HOME": str(tmp_path)}
    )
    texts = [str(i) for i in range(40)]
    with ThreadPoolExecutor(8) as pool:
        replies = pool.map(get, [f"{listener_url}/add/{text}" for text in texts])
        assert [reply["args"][0] for reply in replies] == texts
    if "gevent" not in server:  # Django has no asynchronous views there.
        assert site.queue.find(get(f"{listener_url}/async/a")["id"]).data["args"] == ["a"]
    assert "Traceback" not in web.output


def test_the_guide_runs(start, url, tmp_path):
    page = (TESTS.parents[2] / "docs/guides/build/django.md").read_text()
    page = page.replace('"http://127.0.0.1:4151"', repr(url))
    apps = ["shop"]
    if django.VERSION < (6, 0):
        page = page.replace("django.tasks", "django_tasks")
        apps.append("django_tasks")
    blocks = re.findall(r"(?s)```python\n(.*?)```", page)
    settings, task, enqueue, sentry, long_task, by_id, merging, family, *rest = blocks
    schedules, for_user, faked, tests = rest
    settings += 'TASKS["default"]["OPTIONS"]["keep_results"] = True\n'
    (shop := tmp_path / "shop").mkdir()
    (shop / "__init__.py").touch()
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
    project = f"INSTALLED_APPS = {apps}\nDATABASES = {{'default': {database}}}\n"
    (shop / "settings.py").write_text(project + settings + sentry + schedules)
    unchanged = "    def test_unchanged(self):\n        send_receipt.enqueue(21)\n"
    (shop / "tests.py").write_text(faked + tests + unchanged)
    (shop / "tasks.py").write_text(
        f"{task}{long_task}{merging}from tsq import Reject\n"
        "@task\ndef unreadable():\n    raise Reject('unreadable')\n"
    )
    manage = partial(
        start,
        sys.executable,
        "-m",
        "django",
        cwd=tmp_path,
        env={"DJANGO_SETTINGS_MODULE": "shop.settings", "SENTRY_DSN": ""},
    )
    suite = manage("test")
    assert suite.wait() == 0 and "Ran 3 tests" in suite.output, suite.output
    assert suite.printed(r"order (\d+)") == ["19"]
    shell = manage("shell", "-c", f"from shop.tasks import *\n{enqueue}{by_id}{family}{for_user}")
    assert shell.wait() == 0, shell.output
    worker = manage("tsq_worker", "--concurrency", "8")
    assert worker.printed(r"order (\d+)") == ["17"]
    assert worker.printed(r"merged (\d+) pages") == ["50"]
    unreadable = "job_options(merge, children=[child(read_page, 8, 0), child(unreadable)])"
    watch = f"default_task_backend.queue('default').watch({unreadable}.enqueue(8).id)"
    imports = "from shop.tasks import *\nfrom tsq.django import child\n"
    shell = manage("shell", "-c", f"{imports}print(list({watch})[-1].error)")
    assert shell.wait() == 0, shell.output
    assert "is dead" in shell.output and worker.printed(r"merged (\d+) pages") == ["50"]
    worker.stop()


def test_a_task_continues_the_trace_of_its_enqueue(site):
    site.env["SHOP_TRACING"] = "1"
    (sent,) = re.findall(r"span send (\S+ in \d+)", site.run("echo.enqueue('traced')"))
    assert site.worker().printed(r"span process (\S+ in \d+)\n") == [sent]
