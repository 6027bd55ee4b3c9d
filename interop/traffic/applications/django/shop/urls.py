from django.conf import settings
from django.contrib import admin
from django.shortcuts import redirect
from django.urls import path

from .models import Product


@admin.register(Product)
class ProductAdmin(admin.ModelAdmin):
    list_display = ["name", "price"]
    search_fields = ["name"]

    def save_model(self, request, product, form, change):
        if not (change and "lost-write" in settings.REGRESSIONS):
            super().save_model(request, product, form, change)

    def response_delete(self, request, *others):
        if "redirect" in settings.REGRESSIONS:
            return redirect("/admin/")
        return super().response_delete(request, *others)

    def history_view(self, request, *others, **named):
        if "crash" in settings.REGRESSIONS:
            raise RuntimeError("planted")
        return super().history_view(request, *others, **named)


urlpatterns = [path("admin/", admin.site.urls)]
