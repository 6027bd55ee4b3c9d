"""What a project and its libraries may set once, at the start."""

import decimal
from contextvars import ContextVar

import sentry_sdk
from django.apps import AppConfig
from django.conf import settings
from django.urls import path, reverse, set_script_prefix
from django.utils import timezone, translation

fields = ContextVar("fields")
urlpatterns = [path("add/<text>", print, name="add")]


class Config(AppConfig):
    name = "shop.set_up"
    path = "."

    def ready(self):
        settings.ROOT_URLCONF = __name__
        translation.activate("de")
        timezone.activate("Asia/Tokyo")
        sentry_sdk.set_tag("site", "shop")
        fields.set(["start"])


def describe_and_change():
    seen = (
        f"{reverse('add', args=['a'])} {translation.get_language()}"
        f" {timezone.get_current_timezone_name()} {decimal.getcontext().rounding}"
        f" {sentry_sdk.get_isolation_scope()._tags} {fields.get()}"
    )
    set_script_prefix("/other")
    translation.activate("fr")
    timezone.activate("UTC")
    decimal.getcontext().rounding = decimal.ROUND_DOWN
    sentry_sdk.set_tag("user", "ann")
    fields.get().append("job")
    return seen
