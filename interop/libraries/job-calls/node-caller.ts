// Makes the calls of ../driver.ts with Node's `Queue`, in this process.

import { type AddOptions, type FoundJob, JobResultError, type Queue } from 'tsq'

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

/** A job's data and options, from the fields that a driver takes. */
function jobOf({ data, delayMs, maxRunTimeMs, ...rest }: Fields): { data: unknown } & AddOptions {
  return {
    ...rest,
    data: data === 'NaN' ? Number.NaN : data,
    delay: delayMs as number | undefined,
    maxRunTime: maxRunTimeMs as number | undefined,
  }
}

async function waitFor(queue: Queue, id: string): Promise<Fields> {
  try {
    return { result: await queue.result(id) }
  } catch (error) {
    if (error instanceof JobResultError) return { reason: error.reason }
    throw error
  }
}

async function perform(queue: Queue, call: string, fields: Fields): Promise<unknown> {
  const { id: givenId, ...rest } = fields
  const id = givenId as string
  const { data, ...options } = jobOf(rest)
  switch (call) {
    case 'add':
      return queue.add(data, { id, ...options })
    case 'addBulk':
      return queue.addBulk((fields['jobs'] as Fields[]).map(jobOf))
    case 'schedule':
      return queue.schedule(id, { cron: fields['cron'] as string, data })
    case 'result':
      return waitFor(queue, id)
    case 'watch': {
      const seen: unknown[] = []
      for await (const job of queue.watch(id)) seen.push(job)
      return seen
    }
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
