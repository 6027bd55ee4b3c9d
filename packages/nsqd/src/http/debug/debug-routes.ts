// Go's /debug/pprof, as far as Node has equivalent profiles.

import { HttpError, HttpReply, maskSecrets, type Route } from '@tsq/daemon'

import { collectGarbage, cpuProfile, heapSnapshot, activeResources } from './profiles.ts'
import { StallWatch } from './stalls.ts'
import { paramsOf } from '../params.ts'

const MS_PER_SECOND = 1_000
const NS_PER_MS = 1e6

const PAGES = [
  [
    'profile?seconds=30',
    'CPU profile, for the Performance tab of Chrome; records for the given number of seconds',
  ],
  ['heap', 'heap snapshot, for the Memory tab of Chrome; blocks nsqd while it is taken'],
  ['goroutine', 'active sockets, timers and file operations'],
  ['block', 'event loop stalls longer than the threshold set with /debug/setblockrate'],
  ['cmdline', 'the command line, with arguments separated by NUL'],
] as const

export function debugRoutes(): Route[] {
  const stalls = new StallWatch()
  const { rate } = paramsOf('PUT /debug/setblockrate')
  return [
    page(
      '/debug/pprof/',
      () => new HttpReply({ contentType: 'text/html; charset=utf-8', body: INDEX }),
    ),
    page('/debug/pprof/cmdline', () => process.argv.map(maskSecrets).join('\0')),
    page('/debug/pprof/goroutine', activeResources),
    page('/debug/pprof/block', () => describe(stalls)),
    ...profileRoutes(),
    {
      method: 'PUT',
      path: '/debug/setblockrate',
      handle: (request) => stalls.watch(rate(request) / NS_PER_MS),
      plain: true,
    },
    {
      method: 'POST',
      path: '/debug/freememory',
      handle: collectGarbage,
    },
  ]
}

const INDEX = [
  '<!doctype html>\n<title>/debug/pprof/</title>\n<ul>\n',
  ...PAGES.map(([path, what]) => `<li><a href="${path}">${path}</a>: ${what}\n`),
  '</ul>\n',
].join('')

function page(path: string, handle: Route['handle']): Route {
  return { method: 'GET', path, plain: true, handle }
}

function profileRoutes(): Route[] {
  const { seconds } = paramsOf('GET /debug/pprof/profile')
  let isBusy = false
  /** Makes one profile at a time, since each takes a lot of work. */
  const exclusively = async (make: () => Promise<Buffer>, name: string): Promise<HttpReply> => {
    if (isBusy) throw new HttpError(409, 'PROFILE_RUNNING')
    isBusy = true
    try {
      const headers = { 'Content-Disposition': `attachment; filename="${name}"` }
      const contentType = 'application/octet-stream'
      return new HttpReply({ contentType, body: await make(), headers })
    } finally {
      isBusy = false
    }
  }
  return [
    page('/debug/pprof/profile', (request) => {
      const ms = seconds(request) * MS_PER_SECOND
      return exclusively(() => cpuProfile(ms), 'nsqd.cpuprofile')
    }),
    page('/debug/pprof/heap', () => exclusively(heapSnapshot, 'nsqd.heapsnapshot')),
  ]
}

function describe({ count, latest }: StallWatch): string {
  const lines = latest.map(
    ({ endedAtMs, ms }) => `${new Date(endedAtMs).toISOString()} ${ms.toFixed(1)} ms\n`,
  )
  return [`${count} stalls of the event loop, the latest ${latest.length}:\n`, ...lines].join('')
}
