import decimal
import json
import os

import django

decimal.getcontext().rounding = decimal.ROUND_HALF_UP

SECRET_KEY = "test"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "shop.web"
TIME_ZONE = "Europe/Berlin"
INSTALLED_APPS = ["tsq.django", "shop"] + (["django_tasks"] if django.VERSION < (6, 0) else [])
DATABASES = {"default": json.loads(os.environ["SHOP_DATABASE"])}
TASKS = {
    "default": {
        "BACKEND": "tsq.django.Backend",
        "QUEUES": ["default", "mail"],
        "OPTIONS": json.loads(os.environ["SHOP_OPTIONS"]),
    }
}
