"""The schedules of a `FakeServer`'s queue, which it stores but does not run."""

from .._models import Json


class FakeSchedules:
    def __init__(self) -> None:
        self._definitions: dict[str, Json] = {}

    def answer(self, call: Json) -> Json:
        if call["op"] == "list_schedules":
            return {"schedule_page": self._page(call)}
        id = call["id"]
        earlier = self._definitions.get(id)
        if call["op"] == "schedule":
            self._definitions[id] = call["definition"]
            if earlier is None:
                return {"result": "added"}
            return {"result": "unchanged" if earlier == call["definition"] else "replaced"}
        if earlier is None:
            return {"result": "not_found"}
        if call["op"] == "find_schedule":
            return {"result": "found", "schedule": self._view(id)}
        del self._definitions[id]
        return {"result": "removed"}

    def _page(self, call: Json) -> Json:
        prefix, after, limit = call.get("prefix", ""), call.get("after", ""), call["limit"]
        ids = sorted(id for id in self._definitions if id.startswith(prefix) and id > after)
        return {
            "schedules": [self._view(id) for id in ids[:limit]],
            "next": ids[limit - 1] if len(ids) > limit else None,
            "total": sum(id.startswith(prefix) for id in self._definitions),
        }

    def _view(self, id: str) -> Json:
        return {"id": id, "definition": self._definitions[id]}
