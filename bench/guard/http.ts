// The guard's workloads over HTTP. The generator writes a prepared request to plain sockets, because an HTTP client would cost
// more than nsqd does. nsqd would then idle between requests, and its time per message would be mostly that of waking up.

import { connect } from 'node:net'

import { cpuMicrosBetween, readCpu } from '@tsq/testing'

import { startNsqd } from '../nsqd.ts'
import { startable } from '../targets.ts'
import { checkHeld } from '../workloads/check.ts'
import { type GuardedWorkload, type Runs, UNSYNCED } from './workload.ts'

const TOPIC = 'http'
const BODY = 'x'.repeat(200)
const CONNECTIONS = 16
const RUN_LIMIT_MS = 120_000

interface Load {
  readonly route: string
  /** Messages per request. */
  readonly batch: number
  /** Requests, here and below. V8 needs about 20,000 to compile the path of a request. */
  readonly warmUp: number
  readonly measured: number
}

/** Sends the request `count` times, with one outstanding on each connection. @throws unless every response is `OK`. */
async function send(port: number, request: Buffer, count: number): Promise<void> {
  let unsent = count
  const buffer = Buffer.allocUnsafe(4_096)
  const run = (resolve: () => void, reject: (error: Error) => void): void => {
    let response = ''
    const next = (): void => {
      response = ''
      if (unsent-- > 0) socket.write(request)
      else socket.destroy()
    }
    const callback = (bytes: number): boolean => {
      response += buffer.toString('latin1', 0, bytes)
      if (!'HTTP/1.1 200'.startsWith(response.slice(0, 12))) {
        socket.destroy(new Error(`nsqd responded with ${response}`))
      } else if (response.endsWith('\r\n\r\nOK')) next()
      return true
    }
    const socket = connect({ host: '127.0.0.1', port, noDelay: true, onread: { buffer, callback } })
    const limit = setTimeout(() => socket.destroy(new Error('nsqd is too slow')), RUN_LIMIT_MS)
    socket.once('connect', next).once('error', reject)
    socket.once('end', () => reject(new Error('nsqd closed a connection')))
    socket.once('close', () => {
      clearTimeout(limit)
      resolve()
    })
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, () => new Promise<void>(run)))
}

function guarded(name: string, { route, batch, warmUp, measured }: Load): GuardedWorkload {
  const body = Array.from({ length: batch }, () => BODY).join('\n')
  const head = `POST ${route}?topic=${TOPIC} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: ${body.length}`
  const request = Buffer.from(`${head}\r\n\r\n${body}`)
  return {
    name,
    async *runs(script: string, folder: string): Runs {
      await using nsqd = await startNsqd(
        { name, isPeer: false, ...startable(script, UNSYNCED) },
        folder,
      )
      await send(nsqd.httpPort, request, warmUp)
      for (let sent = warmUp + measured; ; sent += measured) {
        const before = readCpu(nsqd.pid)
        const generatorBefore = process.cpuUsage()
        await send(nsqd.httpPort, request, measured)
        const { user, system } = process.cpuUsage(generatorBefore)
        const micros = cpuMicrosBetween(before, readCpu(nsqd.pid))
        if (micros === undefined) throw new Error('cannot read CPU time from /proc')
        if (user + system > micros) throw new Error('the generator used more CPU time than nsqd')
        const problems = await checkHeld(nsqd, TOPIC, sent * batch)
        if (problems.length > 0) throw new Error(problems.join('; '))
        yield micros / (measured * batch)
      }
    },
  }
}

export const HTTP: readonly GuardedWorkload[] = [
  guarded('http-pub', { route: '/pub', batch: 1, warmUp: 30_000, measured: 20_000 }),
  guarded('http-mpub', { route: '/mpub', batch: 200, warmUp: 2_000, measured: 2_000 }),
]
