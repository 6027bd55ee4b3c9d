from django.apps import AppConfig


class TsqConfig(AppConfig):
    name = "tsq.django"
    label = "tsq"
