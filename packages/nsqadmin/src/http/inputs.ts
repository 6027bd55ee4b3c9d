import type { RouteInput } from '@tsq/daemon'

import { PUBLISH_FIELDS } from './messages/publish-routes.ts'

const TARGET = ['topic', 'channel']
const ACTION = { body: ['action'] }
/** For routes that refuse unknown fields. */
const STRICT = { body: 'any' } as const

/** What the routes under `/api` and `/config` read. Those that are not listed read only their path. */
export const INPUTS: Readonly<Record<string, RouteInput>> = {
  'GET /api/topics': { query: ['inactive'], values: { inactive: ['true', 'false'] } },
  'GET /api/history': { query: ['range', ...TARGET, 'node'] },
  'GET /api/graphite': { query: ['metric', 'target'] },
  'GET /api/features': { query: ['topic'] },
  'GET /api/settings': { query: TARGET },
  'GET /api/settings/filter': { query: [...TARGET, 'filter'] },
  'GET /api/start': { query: [...TARGET, 'at'] },
  'GET /api/peek': { query: [...TARGET, 'node', 'state', 'limit', 'max_bytes'] },
  'GET /api/message': {
    query: ['topic', 'id', 'publish_id', 'any_id', 'body'],
    values: { body: ['true', 'false'] },
  },
  'GET /api/messages': {
    query: [...TARGET, 'state', 'where', 'name', 'search', 'error', 'limit', 'after'],
  },
  'GET /api/children': { query: [...TARGET, 'id', 'node', 'after'] },
  'GET /api/queue-schedules': { query: ['topic', 'prefix', 'after'] },
  'GET /api/counts': { query: TARGET },
  'GET /api/job': { query: [...TARGET, 'id', 'run', 'node'] },
  'GET /api/keys': { query: TARGET },
  'GET /api/tail': { query: ['topic', 'filter', 'rate'] },
  'GET /api/dead': { query: [...TARGET, 'why', 'where', 'limit'] },
  'GET /api/dead/groups': { query: [...TARGET, 'where'] },
  'POST /api/login': { body: ['user', 'password'] },
  'POST /api/topics': { body: [...TARGET, 'from'] },
  'POST /api/topics/:topic': ACTION,
  'POST /api/topics/:topic/:channel': ACTION,
  'DELETE /api/nodes/:node': { body: ['topic'] },
  'POST /api/publish': { body: PUBLISH_FIELDS },
  'POST /api/cancel': STRICT,
  'POST /api/promote': STRICT,
  'POST /api/rerun': STRICT,
  'POST /api/replace': STRICT,
  'POST /api/seek': STRICT,
  'POST /api/dead': STRICT,
  'POST /api/bulk': STRICT,
  'PUT /api/schedules/:name': STRICT,
  'POST /api/schedules/:name': STRICT,
  'PUT /api/settings': { query: TARGET, ...STRICT },
  'PUT /config/:opt': STRICT,
}
