// Lists what programs can depend on, one name per line: commands, flags, exports, routes, parameters, JSON fields and metrics.

import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { mock } from 'node:test'

import { Consumer } from '@tsq/client'
import { HttpServer } from '@tsq/daemon'
import { Feeds } from '@tsq/feeds'
import { Nsqadmin } from '@tsq/nsqadmin'
import { Nsqd } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { TempFolder, until } from '@tsq/testing'
import { commands, loadCommands } from 'tsq/manual'

const PUBLISHED = ['tsq', '@tsq/client', '@tsq/client/nsqjs', '@tsq/memberlist', '@tsq/protocol']
const ANY_PORT = '127.0.0.1:0'
const JSON_ROUTES = {
  nsqlookupd: ['/info', '/nodes', '/topics', '/channels?topic=t', '/lookup?topic=t'],
  nsqd: ['/info', '/stats?format=json', '/peek?topic=t&channel=c', '/topic/settings?topic=t'],
  nsqadmin: ['/api/topics', '/api/nodes', '/api/topics/t', '/api/topics/t/c'],
  feeds: [],
}
/** These serve metrics only with NATS or a live capture, so the names are read from the source. */
const METRIC_SOURCES = ['packages/nsqd/src/stats/metrics', 'companions/traffic/src/measure']

/** A verb's flags also count for its group: those of `tsq dead list` for `tsq dead`. */
export async function listCommands(): Promise<string[]> {
  return (await loadCommands(commands)).flatMap(({ name, title, command }) => {
    const flags = Object.values(command?.options ?? {}).map(({ flag }) => flag)
    const names = [name, title, name.split(' ').slice(0, 2).join(' ')]
    return names.flatMap((one) => [
      `command ${one}`,
      ...flags.map((flag) => `flag ${one} --${flag}`),
    ])
  })
}

/** Values, their methods and accessors, and types. */
export async function listExports(): Promise<string[]> {
  const lines: string[] = []
  for (const entry of PUBLISHED) {
    const values = (await import(entry)) as Record<string, { readonly prototype?: object }>
    const declarations = readFileSync(
      new URL(import.meta.resolve(entry).replace(/js$/, 'd.ts')),
      'utf8',
    )
    const declared = [...declarations.matchAll(/^export (?:type )?\{.*\}/gm)].flatMap(
      ([list]) => list.match(/\w+(?=,| \})/g) ?? [],
    )
    const members = Object.entries(values).flatMap(([name, { prototype = {} }]) =>
      Object.getOwnPropertyNames(prototype)
        .filter((member) => member !== 'constructor')
        .map((member) => `${name}.${member}`),
    )
    lines.push(
      ...[...Object.keys(values), ...declared, ...members].map((name) => `export ${entry} ${name}`),
    )
  }
  return lines
}

/** The clients that are generated from the OpenAPI document have an argument for each of these. */
export function listParameters(): string[] {
  const file = path.resolve(import.meta.dirname, '../../../docs/reference/nsqd-openapi.json')
  const { paths } = JSON.parse(readFileSync(file, 'utf8')) as {
    paths: Record<string, Record<string, { operationId: string; parameters: { name: string }[] }>>
  }
  return Object.values(paths)
    .flatMap((methods) => Object.values(methods))
    .flatMap(({ operationId, parameters }) =>
      parameters.map(({ name }) => `parameter ${operationId} ${name}`),
    )
}

/** Starts each daemon in this process, with one topic, channel and consumer. */
export async function listHttp(): Promise<string[]> {
  using folder = new TempFolder('surface')
  const started = mock.method(HttpServer, 'start')
  const ports = { tcpAddress: ANY_PORT, httpAddress: ANY_PORT, broadcastAddress: '127.0.0.1' }
  await using nsqlookupd = await Nsqlookupd.start(ports)
  await using nsqd = await Nsqd.start({
    ...ports,
    dataPath: folder.path,
    gossipAddress: ANY_PORT,
    nsqlookupdTcpAddresses: [nsqlookupd.tcpAddress],
  })
  await using consumer = new Consumer({ topic: 't', channel: 'c', nsqd: nsqd.tcpAddress })
  consumer.run(() => undefined)
  await until('the channel is registered', async () =>
    (await get(nsqlookupd, '/channels?topic=t')).includes('"c"'),
  )
  await fetch(`http://${nsqd.httpAddress}/channel/pause?topic=t&channel=c`, { method: 'POST' })
  await fetch(`http://${nsqd.httpAddress}/pub?topic=t`, {
    method: 'POST',
    headers: { 'x-nsqext-##key': 'k' },
    body: 'body',
  })
  await using nsqadmin = await Nsqadmin.start({
    httpAddress: ANY_PORT,
    lookupdHttpAddresses: [nsqlookupd.httpAddress],
  })
  await using feeds = await Feeds.start({
    httpAddress: ANY_PORT,
    dataPath: folder.path,
    nsqdTcpAddresses: [nsqd.tcpAddress],
  })
  const servers = started.mock.calls.map((call) => call.arguments[0])
  started.mock.restore()

  const lines = metricsInSources()
  for (const [name, daemon] of Object.entries({ nsqlookupd, nsqd, nsqadmin, feeds })) {
    lines.push(
      ...servers.shift()!.routes.map((route) => `route ${name} ${route.method} ${route.path}`),
    )
    for (const [, metric] of (await get(daemon, '/metrics')).matchAll(/^# TYPE (.*)/gm))
      lines.push(`metric ${name} ${metric}`)
    for (const url of JSON_ROUTES[name as keyof typeof JSON_ROUTES]) {
      lines.push(
        ...fieldsOf(JSON.parse(await get(daemon, url)), `field ${name} ${url.split('?')[0]} `),
      )
    }
  }
  return lines
}

async function get(
  { httpAddress }: { readonly httpAddress: string },
  url: string,
): Promise<string> {
  return (await fetch(`http://${httpAddress}${url}`)).text()
}

function fieldsOf(value: unknown, at: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${at}[]`))
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, item]) => [
    `${at}.${key}`,
    ...fieldsOf(item, `${at}.${key}`),
  ])
}

function metricsInSources(): string[] {
  const sources = METRIC_SOURCES.map((folder) =>
    path.resolve(import.meta.dirname, '../../..', folder),
  ).flatMap((folder) =>
    readdirSync(folder).map((file) => readFileSync(path.join(folder, file), 'utf8')),
  )
  return [...sources.join('').matchAll(/'((?:nsqd_replication|nsq_sniffed)\w+)'/g)].map(
    ([, name]) => `metric source ${name}`,
  )
}
