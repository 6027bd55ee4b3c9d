"""Runs the scenario of clients.test.ts with Stream's Python client, and prints what it read as JSON."""

import json
import sys

import stream
from stream.exceptions import DoesNotExistException

base_url, key, secret, user = sys.argv[1:]
client = stream.connect(key, secret, base_url=base_url, timeout=60)
PAGE = 3


def pages(read, cursor):
    """Reads until a page is short. `cursor` makes the next parameters from the items so far."""
    items = []
    while True:
        page = read(limit=PAGE, **(cursor(items) if items else {}))["results"]
        items += page
        if len(page) < PAGE:
            return items


def by_id(items):
    return {"id_lt": items[-1]["id"]}


def by_offset(items):
    return {"offset": len(items)}


client.users.add(user, {"name": "Ann"})
for group in ("timeline", "aggregated"):
    client.feed(group, user).follow("user", user)
posts = client.feed("user", user).add_activities(
    [
        {"actor": f"SU:{user}", "verb": "post", "object": n, "to": [f"notification:{user}"]}
        for n in range(7)
    ]
)["activities"]
for n, post in enumerate(posts):
    for like in range(n * 3 % 7):
        client.reactions.add("like", post["id"], f"fan{like}")
    client.feed("fan", f"{user}{n}").follow("user", user)
client.feed("fan", f"{user}3").unfollow("user", user, keep_history=True)

timeline = client.feed("timeline", user)
notifications = client.feed("notification", user)
enriched = pages(lambda **page: timeline.get(reactions={"counts": True}, **page), by_id)
report = {
    "flat": [one["object"] for one in pages(timeline.get, by_id)],
    "enriched": [[one["actor"]["data"]["name"], one["reaction_counts"].get("like", 0)] for one in enriched],
    "ranked": [one["object"] for one in pages(lambda **page: timeline.get(ranking="liked", **page), by_offset)],
    "aggregated": [one["group"] for one in pages(client.feed("aggregated", user).get, by_id)],
    "notification": [one["group"] for one in pages(notifications.get, by_id)],
    "unseen": [notifications.get(limit=0, mark_seen=True)["unseen"] for _ in range(2)],
    "reactions": [
        one["user_id"]
        for one in pages(lambda **page: client.reactions.filter(activity_id=posts[2]["id"], **page), by_id)
    ],
    "followers": [
        one["feed_id"].replace(user, "") for one in pages(client.feed("user", user).followers, by_offset)
    ],
}
try:
    client.users.get("nobody")
except DoesNotExistException as error:
    report["error"] = error.status_code
print(json.dumps(report))
