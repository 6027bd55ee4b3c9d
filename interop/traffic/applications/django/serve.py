"""Django's admin for a small shop: serve.py create|skip-ids|serve|dump DATABASE [REGRESSION]."""

import json
import sys

import django
from django.conf import settings

action, database, *regressions = sys.argv[1:]
CONTRIB = ["admin", "auth", "contenttypes", "sessions", "messages", "staticfiles"]
settings.configure(
    ALLOWED_HOSTS=["*"],
    SECRET_KEY="only for this test",
    ROOT_URLCONF="shop.urls",
    STATIC_URL="/static/",
    DEFAULT_AUTO_FIELD="django.db.models.AutoField",
    REGRESSIONS=regressions,
    # The default one takes a second for each login.
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    INSTALLED_APPS=[*(f"django.contrib.{name}" for name in CONTRIB), "shop"],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": database,
            "OPTIONS": {"transaction_mode": "IMMEDIATE", "timeout": 30},
        }
    },
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.common.CommonMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
    ],
    TEMPLATES=[
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "APP_DIRS": True,
            "OPTIONS": {
                "context_processors": [
                    "django.template.context_processors.request",
                    "django.contrib.auth.context_processors.auth",
                    "django.contrib.messages.context_processors.messages",
                ]
            },
        }
    ],
)
django.setup()

from django.contrib.admin.models import LogEntry
from django.contrib.auth.models import User
from django.contrib.staticfiles.handlers import StaticFilesHandler
from django.core.management import call_command
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.db import connection

from shop.models import Product

if action == "create":
    call_command("migrate", run_syncdb=True, verbosity=0)
    for name in ["anna", "ben", "cleo"]:
        User.objects.create_superuser(name, password=f"password of {name}")
elif action == "skip-ids":
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO sqlite_sequence VALUES ('shop_product', 3)")
elif action == "dump":
    products = Product.objects.values_list("name", "price")
    log = LogEntry.objects.values_list("user__username", "object_repr", "action_flag", "change_message")
    print(json.dumps([sorted(products), sorted(log)]))
else:
    application = StaticFilesHandler(get_wsgi_application())
    run("127.0.0.1", 0, application, threading=True, on_bind=lambda port: print(port, flush=True))
