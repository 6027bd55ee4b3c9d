// The routes that manage schedules.

import type { Section } from '../endpoint.ts'
import { described } from '../parameter.ts'
import { requestId, schedule, topic } from '../parameters.ts'

const onSchedule = {
  permission: 'declare',
  required: { name: schedule },
  optional: {
    topic: described(topic, "The schedule's topic. Required with `--http-auth`."),
  },
  refuses: 'all',
  returns: ['Schedule'],
  errors: { 404: 'SCHEDULE_NOT_FOUND', 409: 'SCHEDULE_CONFLICT', 503: 'NOT_SAVED NOT_REPLICATED' },
} as const

export const SCHEDULES = {
  'GET /schedules': {
    summary:
      'List the schedules of this node, or those of the whole cluster if the node is replicated',
    notes: "With `--http-auth`, the listing omits the schedules' message bodies.",
    optional: { name: schedule },
    refuses: 'all',
    returns: ['Schedules'],
    errors: { 503: onSchedule.errors[503] },
  },
  'GET /schedule': { summary: 'Show a schedule', ...onSchedule },
  'PUT /schedule': {
    summary: 'Create or replace a schedule',
    notes:
      'Sending an unchanged definition changes nothing. Without replication, the schedule exists only on this node. With `--http-auth`, moving a schedule to another topic needs the permission for both topics.',
    permission: 'declare',
    required: { name: schedule, topic },
    refuses: 'all',
    body: 'ScheduleDefinition',
    returns: ['Schedule'],
    errors: { 400: 'INVALID_SCHEDULE', 409: 'SCHEDULE_CONFLICT', 503: onSchedule.errors[503] },
  },
  'POST /schedule/pause': { summary: 'Pause a schedule', ...onSchedule },
  'POST /schedule/unpause': { summary: 'Resume a schedule at its next due time', ...onSchedule },
  'POST /schedule/run': {
    summary: "Publish a schedule's message now",
    notes:
      "Waits up to 5 s for the message to be published. If `requested` in the response is not 0, the message is published later. While a message with the schedule's `id` is pending, nothing is published, and the response is `SCHEDULE_CONFLICT`.",
    ...onSchedule,
    optional: { ...onSchedule.optional, ...requestId },
  },
  'POST /schedule/delete': { summary: 'Delete a schedule', ...onSchedule, returns: [] },
} satisfies Section
