// The daemons' HTTP routes. NAME, CHANNEL and NODE are replaced with random values.

const TOPIC_ACTIONS = ['create', 'delete', 'empty', 'pause', 'unpause']

/** All but `/drain`, which makes nsqd refuse publishes, as it is asked to. */
export const nsqdRoutes: readonly string[] = [
  'GET /ping',
  'GET /info',
  'GET /stats',
  'GET /metrics',
  'GET /peek',
  'GET /message',
  'POST /pub',
  'POST /mpub',
  ...TOPIC_ACTIONS.map((action) => `POST /topic/${action}`),
  ...TOPIC_ACTIONS.map((action) => `POST /channel/${action}`),
  'GET /config/log_level',
  'GET /config/nsqlookupd_tcp_addresses',
  'PUT /config/log_level',
  'PUT /config/nsqlookupd_tcp_addresses',
]

export const nsqlookupdRoutes: readonly string[] = [
  'GET /ping',
  'GET /info',
  'GET /lookup',
  'GET /topics',
  'GET /channels',
  'GET /nodes',
  'GET /debug',
  'GET /metrics',
  'POST /topic/create',
  'POST /topic/delete',
  'POST /topic/tombstone',
  'POST /channel/create',
  'POST /channel/delete',
]

/** All but the streams of events, which have no end. */
export const nsqadminRoutes: readonly string[] = [
  'GET /ping',
  'GET /metrics',
  'GET /',
  'GET /topics/NAME',
  'GET /static/NAME',
  'GET /api/session',
  'GET /api/overview',
  'GET /api/summary/topics',
  'GET /api/history',
  'GET /api/peek',
  'GET /api/message',
  'GET /api/audit',
  'GET /api/counter',
  'GET /api/topics',
  'GET /api/topics/NAME',
  'GET /api/topics/NAME/CHANNEL',
  'GET /api/nodes',
  'GET /api/nodes/NODE',
  'GET /config/nsqlookupd_http_addresses',
  'PUT /config/log_level',
  'POST /api/login',
  'POST /api/logout',
  'POST /api/publish',
  'POST /api/cancel',
  'POST /api/replace',
  'POST /api/bulk',
  'POST /api/topics',
  'POST /api/topics/NAME',
  'POST /api/topics/NAME/CHANNEL',
  'DELETE /api/topics/NAME',
  'DELETE /api/topics/NAME/CHANNEL',
  'DELETE /api/nodes/NODE',
]
