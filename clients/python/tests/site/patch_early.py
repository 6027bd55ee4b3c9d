"""For gunicorn. With `--preload`, Django itself needs gevent to patch this early."""

from gevent import monkey

monkey.patch_all()
