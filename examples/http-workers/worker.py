from tsq import Job, Queue


def send_mail(job: Job) -> None:
    print("mail to", job.data["to"], flush=True)  # an exception is retried


mail = Queue("mail", url="http://127.0.0.1:4151")
mail.work(send_mail, concurrency=10, shutdown_timeout=25)  # blocks until SIGTERM or Ctrl-C
