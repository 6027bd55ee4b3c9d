// Makes the calls of ../driver.ts without a driver: Node's events, and every call over plain HTTP.

import type { NsqdProcess } from '@tsq/testing'
import type { EventBus, Queue } from 'tsq'

import type { Calls, Fields } from '../driver.ts'
import { nodeCaller } from '../job-calls/node-caller.ts'

type Perform = (call: string, fields: Fields) => Promise<unknown>

function callerOf(perform: Perform): Calls {
  return {
    call: <Result>(call: string, fields: Fields = {}) => perform(call, fields) as Promise<Result>,
  }
}

const textOf = (hex: unknown): string => Buffer.from(hex as string, 'hex').toString()

/** @param queue is opened only for a call about jobs, since opening it declares the topic a queue. */
export function nodeLibrary(queue: () => Queue, bus: EventBus, topic: string): Calls {
  return callerOf(async (call, fields) => {
    if (call !== 'publish') return nodeCaller(queue()).call(call, fields)
    const { hex, ...options } = fields
    await bus.publish(topic, textOf(hex), options)
    return null
  })
}

function refusal({ code, message, detail }: Fields): Error {
  return Object.assign(new Error(String(detail ?? message)), { code: code ?? message })
}

/** What a program does that has no library. */
export function httpLibrary(nsqd: NsqdProcess, topic: string): Calls {
  const post = async (target: string, body: string): Promise<string> => {
    const { status, text } = await nsqd.post(target, body)
    if (status !== 200) throw refusal(JSON.parse(text) as Fields)
    return text
  }

  const jobCall = async (op: string, fields: Fields): Promise<Fields> => {
    const calls = [{ op, topic, channel: 'workers', ...fields }]
    const { replies } = JSON.parse(await post('/calls', JSON.stringify({ calls }))) as {
      replies: [Fields]
    }
    if (replies[0]['code'] !== undefined) throw refusal(replies[0])
    return replies[0]
  }

  const add = async (job: Fields): Promise<Fields> => {
    const { result } = await jobCall(job['replace'] ? 'replace' : 'add', {
      id: job['id'],
      body: JSON.stringify(job['data']),
      delay_ms: job['delayMs'],
      skip_if_taken: job['skipIfTaken'],
      headers_json: job['reuseId'] ? JSON.stringify({ '##reuse': 'true' }) : undefined,
      allow_failed_children: job['allowFailedChildren'],
      children: (job['children'] as Fields[] | undefined)?.map(({ data, delayMs }) => ({
        body: JSON.stringify(data),
        delay_ms: delayMs,
      })),
    })
    return { duplicate: result === 'duplicate', status: result }
  }

  const addBulk = async (jobs: readonly Fields[]): Promise<unknown> => {
    const messages = jobs.map(({ id, data, skipIfTaken }) => ({
      id,
      body: JSON.stringify(data),
      skip_if_taken: skipIfTaken,
    }))
    const text = await post(`/pub/batch?topic=${topic}`, JSON.stringify({ messages }))
    return (JSON.parse(text) as Fields)['results']
  }

  const publish = async ({ hex, skipIfTaken, ...options }: Fields): Promise<null> => {
    const query = new URLSearchParams({ topic, ...options })
    if (skipIfTaken) query.set('skip_if_taken', 'true')
    await post(`/pub?${query.toString()}`, textOf(hex))
    return null
  }

  return callerOf(async (call, fields) => {
    if (call === 'add') return add(fields)
    if (call === 'addBulk') return addBulk(fields['jobs'] as Fields[])
    if (call === 'publish') return publish(fields)
    const { result, job } = await jobCall(call, fields)
    if (call === 'find') return job ?? null
    return call === 'cancel' ? result === 'cancelled' : result
  })
}
