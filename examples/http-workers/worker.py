from datetime import timedelta

from tsq import Job, Queue


def send_mail(job: Job) -> None:
    print("mail to", job.data["to"], flush=True)  # an exception is retried


mail = Queue("mail", url="http://127.0.0.1:4151")
mail.add({"to": "bob@example.com"}, id="trial-17", delay=timedelta(days=14))
mail.work(send_mail, concurrency=10, shutdown_timeout=25)  # blocks until SIGTERM or Ctrl-C
