from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import JsonResponse
from django.urls import path

from .tasks import backend, echo

wsgi = get_wsgi_application()
asgi = get_asgi_application()

# A server that forks after loading this gives every worker the same open connection.
backend.queue().declare()


def add(request, text):
    id = echo.enqueue(text).id
    connection.cursor().execute("select 1")  # Django refuses this beside an event loop.
    return JsonResponse(backend.queue().find(id).data)


async def add_async(request, text):
    return JsonResponse({"id": (await echo.aenqueue(text)).id})


urlpatterns = [path("add/<text>", add), path("async/<text>", add_async)]
