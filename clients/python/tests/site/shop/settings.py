import decimal
import json
import os
import sys

import django

decimal.getcontext().rounding = decimal.ROUND_HALF_UP

SECRET_KEY = "test"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "shop.web"
TIME_ZONE = "Europe/Berlin"
INSTALLED_APPS = ["tsq.django", "shop"]
if django.VERSION < (6, 0) or "SHOP_BACKPORT" in os.environ:
    INSTALLED_APPS.append("django_tasks")
if "SHOP_PSYCOPG2" in os.environ:
    sys.modules["psycopg"] = None  # Django takes psycopg 3 whenever it can import it.
if "SHOP_SET_UP" in os.environ:
    FORCE_SCRIPT_NAME = "/shop"
    INSTALLED_APPS.append("shop.set_up.Config")
DATABASES = {"default": json.loads(os.environ["SHOP_DATABASE"])}
if "SHOP_OTHER_DATABASE" in os.environ:
    DATABASES["other"] = dict(DATABASES["default"])
TASKS = {
    "default": {
        "BACKEND": "tsq.django.Backend",
        "QUEUES": ["default", "mail"],
        "OPTIONS": json.loads(os.environ["SHOP_OPTIONS"]),
        **json.loads(os.environ.get("SHOP_ENTRY", "{}")),
    }
}
if "SHOP_TRACING" in os.environ:
    from opentelemetry.sdk.trace import TracerProvider, export

    import tsq.otel

    provider = TracerProvider()
    exporter = export.ConsoleSpanExporter(
        formatter=lambda span: f"span {span.name} in {span.context.trace_id}\n"
    )
    provider.add_span_processor(export.SimpleSpanProcessor(exporter))
    tracing = tsq.otel.tracing(parent=True, tracer_provider=provider)
    TASKS["default"]["OPTIONS"]["tracing"] = tracing
