"""The tests of a project that has done nothing to keep its tasks from nsqd."""

from django.test import SimpleTestCase, TestCase
from shop.tasks import backend, echo

import tsq
from tsq.django import fake_server, job_options
from tsq.testing import FakeServer, RealServer


class Tests(TestCase):
    def test_a_task_stays_in_memory(self):
        name = backend.queue().name
        self.assertEqual(fake_server().jobs(name), [])
        job_options(echo, id="faked").enqueue("a")
        self.assertEqual([job.id for job in fake_server().jobs(name)], ["faked"])
        fake_server().run(name, backend.run)
        self.assertTrue(backend.queue().find("faked").completed)
        echo.enqueue("left behind")

    test_the_next_test_does_not_see_it = test_a_task_stays_in_memory


class OtherTests(SimpleTestCase):
    def test_so_does_a_message(self):
        tsq.Client(backend.options["url"]).publish(backend.queue().name, "1", id="faked")
        self.assertEqual(len(fake_server().messages(backend.queue().name)), 1)

    def test_a_test_may_choose_its_server(self):
        with RealServer():
            job_options(echo, id="real").enqueue("a")
            self.assertRaises(RuntimeError, fake_server)
            with FakeServer() as own:
                self.assertIs(fake_server(), own)
        self.assertIsNone(backend.queue().find("real"))
