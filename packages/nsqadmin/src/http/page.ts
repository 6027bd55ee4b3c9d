// The HTML page and its assets.

import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import path from 'node:path'

import {
  assetReply,
  goJson,
  HttpReply,
  type HttpRequest,
  type Route,
  StaticFiles,
  NSQ_VERSION,
} from '@tsq/daemon'

/** Values passed to the web UI, besides its base path. */
interface PageGlobals {
  readonly graphiteUrl: string
  readonly isGraphEnabled: boolean
  readonly statsdCounterFormat: string
  readonly statsdGaugeFormat: string
  readonly statsdPrefix: string
  readonly statsdIntervalSeconds: number
}

interface PageContext {
  readonly basePath: string
  readonly globals: PageGlobals
  /** Read for each page, since they can change. */
  readonly lookupds: () => readonly string[]
  readonly isAdmin: (request: HttpRequest) => boolean
  /** Users without read access get no cluster addresses. */
  readonly mayRead: (request: HttpRequest) => boolean
  /** If not empty, assets are read from this folder at each request. */
  readonly devStaticDir: string
}

const STATIC_FOLDER = path.resolve(import.meta.dirname, '../../static')
const PATHS = [
  '/',
  '/queues',
  '/topics',
  '/topics/:topic',
  '/topics/:topic/:channel',
  '/topics/:topic/:channel/job',
  '/nodes',
  '/nodes/:node',
  '/schedules',
  '/counter',
  '/lookup',
  '/audit',
  '/login',
]
const NOT_BUILT = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>nsqadmin</title></head>
<body><p>The page of this nsqadmin is not built; run <code>npm run build</code>. The API is there, at
<a href="/__BASE_PATH__/api/overview">api/overview</a>.</p></body></html>
`

export function pageRoutes(context: PageContext): Route[] {
  const files = new StaticFiles(STATIC_FOLDER)
  const html = files.indexHtml ?? NOT_BUILT
  const page = (request: HttpRequest): HttpReply => pageFor(html, context, request)
  const asset = (request: HttpRequest): HttpReply | Promise<HttpReply> => {
    const name = request.params['*'] ?? ''
    return context.devStaticDir === '' ? files.reply(name) : readAsset(context.devStaticDir, name)
  }
  return [
    ...PATHS.map((one) => ({ method: 'GET', path: one, plain: true, handle: page }) as const),
    { method: 'GET', path: '/static/*', plain: true, quiet: true, handle: asset },
    { method: 'GET', path: '/fonts/*', plain: true, quiet: true, handle: asset },
  ]
}

async function readAsset(folder: string, name: string): Promise<HttpReply> {
  const root = path.resolve(folder)
  const file = path.resolve(root, name)
  if (!file.startsWith(root + path.sep)) return assetReply(name, undefined)
  try {
    return assetReply(name, await readFile(file))
  } catch {
    return assetReply(name, undefined)
  }
}

/** The HTML with its globals: the same for every path, but different for each user. */
function pageFor(html: string, context: PageContext, request: HttpRequest): HttpReply {
  const script = globalsScript(context, request)
  const body = html
    .replaceAll('/__BASE_PATH__', context.basePath)
    .replace('</head>', () => `<script>${script}</script></head>`)
  return new HttpReply({
    contentType: 'text/html',
    body,
    headers: {
      'Cache-Control': 'no-store',
      'Content-Security-Policy': contentPolicy(
        script,
        context.mayRead(request) ? context.globals.graphiteUrl : '',
      ),
    },
  })
}

/** The globals that nsqadmin 1.3.0 sets, under the same names. */
function globalsScript(
  { basePath, globals, lookupds, isAdmin, mayRead }: PageContext,
  request: HttpRequest,
): string {
  const isAllowed = mayRead(request)
  const values = {
    USER_AGENT: `nsqadmin/v${NSQ_VERSION}`,
    VERSION: NSQ_VERSION,
    GRAPHITE_URL: isAllowed ? globals.graphiteUrl : '',
    GRAPH_ENABLED: globals.isGraphEnabled,
    STATSD_COUNTER_FORMAT: globals.statsdCounterFormat,
    STATSD_GAUGE_FORMAT: globals.statsdGaugeFormat,
    STATSD_INTERVAL: globals.statsdIntervalSeconds,
    STATSD_PREFIX: globals.statsdPrefix,
    NSQLOOKUPD: isAllowed ? lookupds() : [],
    IS_ADMIN: isAdmin(request),
    BASE_PATH: basePath === '' ? '/' : basePath,
  }
  return Object.entries(values)
    .map(([name, value]) => `var ${name} = ${goJson(value)};`)
    .join('\n')
}

function contentPolicy(script: string, graphiteUrl: string): string {
  const hash = createHash('sha256').update(script).digest('base64')
  const graphite = graphiteUrl === '' ? '' : ` ${new URL(graphiteUrl).origin}`
  return [
    "default-src 'none'",
    `script-src 'self' 'sha256-${hash}'`,
    "style-src 'self'",
    `img-src 'self' data:${graphite}`,
    "font-src 'self'",
    `connect-src 'self'${graphite}`,
    "manifest-src 'self'",
    "base-uri 'none'",
    "form-action 'self'",
    "frame-ancestors 'none'",
  ].join('; ')
}
