// Makes the calls of ../driver.ts with Node's `Queue`, in this process.

import type { FoundJob, Queue } from 'tsq'

import type { Calls, Fields } from '../driver.ts'

function describe(job: FoundJob): Fields {
  const { outcome, due, running } = job
  return {
    ...job,
    completed: outcome === 'completed',
    due: due?.getTime(),
    running: running && describe(running),
  }
}

async function perform(queue: Queue, call: string, fields: Fields): Promise<unknown> {
  const { id: givenId, delayMs, maxRunTimeMs, ...rest } = fields
  const id = givenId as string
  const { data, ...options } = {
    data: undefined,
    ...rest,
    delay: delayMs as number | undefined,
    maxRunTime: maxRunTimeMs as number | undefined,
  }
  switch (call) {
    case 'add':
      return queue.add(data, { id, ...options })
    case 'find': {
      const job = await queue.find(id)
      return job === undefined ? null : describe(job)
    }
    case 'cancel':
      return (await queue.cancel(id)) === 'cancelled'
    case 'update':
      return queue.update(id, { data, ...options })
    case 'promote':
    case 'retry':
    case 'rerun':
    case 'drop':
      return queue[call](id)
    case 'counts':
    case 'pause':
    case 'resume':
    case 'isPaused':
      return queue[call]()
    case 'recordsSince':
      return (await queue.recordsSince())?.getTime() ?? null
    case 'hold': {
      const atMs = fields['atMs'] as number | undefined
      return queue.hold(atMs === undefined ? (options.delay ?? null) : new Date(atMs))
    }
    case 'list': {
      const page = await queue.list(rest)
      return { ...page, jobs: page.jobs.map(describe) }
    }
    default:
      throw new Error(`unknown call ${call}`)
  }
}

export function nodeCaller(queue: Queue): Calls {
  return {
    call: <Result>(call: string, fields: Fields = {}) =>
      perform(queue, call, fields) as Promise<Result>,
  }
}
