"""Each version of django-tasks, on whichever Django the tests have."""

import django
import pytest
import sites
from support import reaches

site = sites.site


def run_quietly(site, function):
    """The function expects an empty log. A short lease would make a slow reply a logged failure."""
    del site.options["lease"]
    site.run(f"import commits; commits.{function}()")


@pytest.mark.parametrize("version", ["0.9", "0.10", "0.11", "0.12"])
def test_a_supported_version_runs_each_task_once(site, version):
    site.install(f"django-tasks=={version}.")
    site.env["SHOP_BACKPORT"] = "1"
    site.options |= {"attempts": 5, "retry": 0.01}
    site.run(f"""
        import asyncio, django_tasks
        assert django_tasks.__version__ == "{version}.0"
        with transaction.atomic():
            result = job_options(echo.using(priority=5), id="echo").enqueue("once")
            assert backend.queue().find(result.id) is None
        asyncio.run(send.aenqueue("ann"))
        job_options(fail, id="fail").enqueue()
    """)
    worker = site.worker()
    assert reaches(site.queue, "echo", "finished").completed
    assert reaches(site.queue, "fail", "dead").error == "ValueError: attempt 2"
    worker.printed("send is SUCCE")
    worker.stop()
    lines = "echo is SUCCE", "fail is FAILED"
    assert [worker.output.count(line) for line in lines] == [1, 1]
    assert "fail is READY" in worker.output


@pytest.mark.parametrize("version", [None, "0.9", "0.10", "0.11", "0.12"])
def test_a_task_waits_for_the_commit(site, version):
    if version is not None:
        site.install(f"django-tasks=={version}.")
        site.env["SHOP_BACKPORT"] = "1"
    site.env["SHOP_OTHER_DATABASE"] = "1"
    run_quietly(site, "when_on")


def test_a_project_may_have_its_tasks_sent_at_once(site):
    site.env |= {"SHOP_ENTRY": '{"ENQUEUE_ON_COMMIT": false}', "SHOP_OTHER_DATABASE": "1"}
    run_quietly(site, "when_off")


def test_a_faked_outbox_follows_transactions_without_its_table(site, listener_url):
    site.options |= {"outbox_table": "tsq.outbox", "url": listener_url}
    site.run("import commits; commits.when_the_outbox_is_faked()")


def test_each_test_of_a_project_gets_an_empty_fake_server(site):
    runner = site.python("-m", "django", "test", "project_tests")
    assert (runner.wait(), "Ran 4 tests" in runner.output) == (0, True), runner.output
    assert [site.queue.find(id) is not None for id in ("faked", "real")] == [False, True]


def test_so_does_each_test_that_pytest_runs(site):
    site.run("import commits; commits.when_pytest_runs_tests()")


@pytest.mark.parametrize("version", ["0.8.1", "0.13.0"])
def test_another_version_stops_the_project_at_its_start(site, version):
    site.install("django-tasks==0.8" if version == "0.8.1" else "django-tasks==0.12")
    site.env["SHOP_BACKPORT"] = "1"
    later = f"django_tasks.__version__ = {version!r}" if version == "0.13.0" else ""
    program = site.python("-c", f"import django, django_tasks\n{later}\ndjango.setup()")
    assert program.wait() == 1
    assert f"needs django-tasks 0.9 to 0.12, not {version}" in program.output


@pytest.mark.parametrize("version", ["0.9", "0.12"])
def test_a_library_may_use_the_backport_without_installing_its_app(site, version, tmp_path):
    """As Wagtail does. On Django 6, the project's own tasks then come from `django.tasks`."""
    site.install(f"django-tasks=={version}.")
    site.path.append(tmp_path)
    (tmp_path / "library.py").write_text(
        "from django_tasks import task\n@task()\ndef index():\n    print('indexed')"
    )
    site.run(f"""
        import library
        assert (signals.__package__ == "django.tasks") == {django.VERSION >= (6, 0)}
        library.index.enqueue()
    """)
    site.worker("--queues=default").printed("index is SUCCE")
