// What each route covers in a cluster. Every route must be listed here.
// See docs/dev/calls-across-nodes.md#any-node-answers-for-the-cluster.

export const SCOPES = {
  /** Messages, of which each node has some. With `cluster=true` the node asks the others. */
  gathered: [
    'GET /peek',
    'GET /channel/messages',
    'GET /channel/counts',
    'GET /channel/keys',
    'GET /message',
    'POST /message/cancel',
    'POST /message/promote',
    'POST /message/rerun',
    'POST /message/replace',
    'GET /dead/list',
    'POST /dead/return',
    'POST /dead/drop',
    'GET /stats',
  ],
  /** Topics, channels and settings. With `cluster=true` the catalog brings a change to every node. */
  catalog: [
    'POST /topic/create',
    'POST /topic/delete',
    'POST /topic/empty',
    'POST /topic/pause',
    'POST /topic/unpause',
    'GET /topic/settings',
    'PUT /topic/settings',
    'POST /channel/create',
    'POST /channel/delete',
    'POST /channel/empty',
    'POST /channel/pause',
    'POST /channel/unpause',
    'POST /channel/seek',
  ],
  /** What replicated nodes share even without the parameter. */
  shared: [
    'PUT /channel/declare',
    'GET /schedules',
    'GET /schedule',
    'PUT /schedule',
    'POST /schedule/pause',
    'POST /schedule/unpause',
    'POST /schedule/run',
    'POST /schedule/delete',
  ],
  /** Any node passes these on to the leaders of a replicated topic. */
  routed: [
    'POST /calls',
    'POST /watch',
    'POST /topic/grow',
    'POST /pub',
    'POST /mpub',
    'POST /pub/batch',
    'POST /receive',
    'POST /finish',
    'POST /progress',
    'POST /extend',
    'POST /requeue',
    'POST /postpone',
    'POST /reject',
  ],
  /** What nsqlookupd or gossip knows, whichever node is asked. */
  discovery: [
    'POST /topic/unregister',
    'POST /channel/unregister',
    'POST /topic/tombstone',
    'POST /departed/forget',
    'GET /lookup',
    'GET /nodes',
    'GET /departed',
    'GET /topics',
    'GET /channels',
  ],
  /** The process and its data path. */
  node: [
    'GET /topic/shared',
    'GET /topic/settings/copy',
    'PUT /topic/settings/copy',
    'GET /ping',
    'GET /ready',
    'GET /delivering',
    'GET /live',
    'GET /info',
    'GET /diagnosis',
    'GET /metrics',
    'POST /drain',
    'GET /stranded',
    'POST /stranded/deliver',
    'POST /stranded/drop',
    'GET /config/:opt',
    'PUT /config/:opt',
    'GET /debug/pprof/',
    'GET /debug/pprof/profile',
    'GET /debug/pprof/heap',
    'GET /debug/pprof/goroutine',
    'GET /debug/pprof/block',
    'GET /debug/pprof/cmdline',
    'PUT /debug/setblockrate',
    'POST /debug/freememory',
  ],
} as const

export type Scope = keyof typeof SCOPES
/** The routes that take `cluster=true`. */
export type ClusterRoute = (typeof SCOPES)['gathered' | 'catalog' | 'shared'][number]

/** @param route its method and path. @throws if it is not listed. */
export function scopeOf(route: string): Scope {
  for (const [scope, routes] of Object.entries<readonly string[]>(SCOPES))
    if (routes.includes(route)) return scope as Scope
  throw new Error(`${route} is missing from http/spec/scopes.ts`)
}

export function takesCluster(route: string): route is ClusterRoute {
  return ['gathered', 'catalog', 'shared'].includes(scopeOf(route))
}
