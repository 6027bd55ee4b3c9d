"""The methods of `Queue` and `AsyncQueue` about the schedules that a queue stores."""

from dataclasses import replace
from typing import TYPE_CHECKING, Literal, cast

from ._arguments.calls import explained
from ._arguments.values import describe
from ._calls import double, schedules
from ._calls.declaration import format_schedule
from ._calls.jobs import Jobs
from ._calls.queue_channel import QueueChannel
from ._calls.schedules import FoundSchedule, SchedulePage, schedule_id_of
from ._http.waiting import AsyncWaiter, Waiter, run_blocking
from ._models import Encoder, Json, Schedule
from ._runtime import warn_once

_Stored = Literal["added", "replaced", "unchanged"]


class _Methods:
    _channel: QueueChannel
    _encoder: Encoder | None
    _runs_once: bool
    _default_zone: str | None = None

    if TYPE_CHECKING:

        @property
        def _jobs(self) -> Jobs | double.Topic: ...

    async def _schedule(self, waiter: Waiter, id: object, schedule: object) -> _Stored:
        id = schedule_id_of(id)
        example = 'schedule(id, Schedule(data, cron="0 9 * * *"))'
        if not isinstance(schedule, Schedule):
            problem = f"schedule must be a tsq.Schedule, not {describe(schedule)}"
            raise TypeError(f"{problem}; write {example}")
        if schedule.cron is not None and schedule.zone is None:
            schedule = replace(schedule, zone=self._default_zone)
        definition = format_schedule(id, schedule, self._encoder, self._runs_once, example)
        if schedule.key is not None:
            await self._jobs.check_key_in_transaction(waiter)
        return await self._store_schedule(waiter, id, definition)

    async def _store_schedule(self, waiter: Waiter, id: str, definition: Json) -> _Stored:
        return cast(_Stored, (await schedules.store(self._jobs, waiter, id, definition))["result"])

    async def _unschedule(self, waiter: Waiter, id: object) -> bool:
        id = schedule_id_of(id)
        is_removed = await schedules.remove(self._jobs, waiter, id)
        if not is_removed and id in self._channel.schedules():
            warn_once("unschedule() does not remove a declared schedule; take it out of schedules=")
        return is_removed


@explained()
class ScheduleMethods(_Methods):
    def schedule(self, id: str, schedule: Schedule) -> _Stored:
        """Add or replace a schedule, such as one for each user. It stays until `unschedule`.

        It is safe to repeat. A schedule whose times stay the same keeps its next run.
        """
        return run_blocking(self._schedule(Waiter(), id, schedule))

    def unschedule(self, id: str) -> bool:
        """Remove a schedule, but not the jobs that it has added. False if there is none."""
        return run_blocking(self._unschedule(Waiter(), id))

    def find_schedule(self, id: str) -> FoundSchedule | None:
        """Look up a schedule. The id of a declared one begins with the queue's name and a dot."""
        return run_blocking(schedules.find(self._jobs, Waiter(), id))

    def list_schedules(
        self, *, prefix: str | None = None, limit: int = 100, after: str | None = None
    ) -> SchedulePage:
        """A page of up to 1,000 of the queue's schedules, including the declared ones."""
        return run_blocking(schedules.list_page(self._jobs, Waiter(), prefix, limit, after))


@explained()
class AsyncScheduleMethods(_Methods):
    async def schedule(self, id: str, schedule: Schedule) -> _Stored:
        """Add or replace a schedule. See `Queue.schedule`."""
        return await self._schedule(AsyncWaiter(), id, schedule)

    async def unschedule(self, id: str) -> bool:
        """Remove a schedule. See `Queue.unschedule`."""
        return await self._unschedule(AsyncWaiter(), id)

    async def find_schedule(self, id: str) -> FoundSchedule | None:
        """Look a schedule up. See `Queue.find_schedule`."""
        return await schedules.find(self._jobs, AsyncWaiter(), id)

    async def list_schedules(
        self, *, prefix: str | None = None, limit: int = 100, after: str | None = None
    ) -> SchedulePage:
        """List schedules. See `Queue.list_schedules`."""
        return await schedules.list_page(self._jobs, AsyncWaiter(), prefix, limit, after)
