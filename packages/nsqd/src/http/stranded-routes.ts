import type { ResponseBody } from '@tsq/admin/responses'
import type { StrandedCopies, StrandedCopy } from '@tsq/cluster'
import { HttpError, type Route } from '@tsq/daemon'

import type { HttpHost } from './host.ts'
import { paramsOf } from './params.ts'

type StrandedHost = Pick<HttpHost, 'replication'>

/** The local copies with messages that NATS has lost. */
export function strandedRoutes(host: StrandedHost): Route[] {
  const deliver = paramsOf('POST /stranded/deliver')
  const drop = paramsOf('POST /stranded/drop')
  return [
    {
      method: 'GET',
      path: '/stranded',
      handle: (): ResponseBody<'StrandedCopies'> => ({
        copies: copiesOf(host)?.list().map(viewOf) ?? [],
      }),
    },
    {
      method: 'POST',
      path: '/stranded/deliver',
      handle: async (request): Promise<ResponseBody<'StrandedDelivery'>> => {
        const pairs = deliver.skip(request)?.split(',') ?? []
        const skipped = new Map(pairs.map((one) => one.split(':').map(Number) as [number, number]))
        const isDryRun = deliver.dry_run(request)
        const { copies, copy } = find(host, deliver.copy(request))
        const delivery = await copies.deliver(copy, skipped, isDryRun)
        if (delivery === undefined) throw busy()
        const { isDone, messages, problems, ends } = delivery
        const skip = Array.from(ends, (pair) => pair.join(':')).join(',')
        return { done: isDone, messages, problems, skip }
      },
    },
    {
      method: 'POST',
      path: '/stranded/drop',
      handle: (request) => {
        const { copies, copy } = find(host, drop.copy(request))
        if (!copies.drop(copy)) throw busy()
        return undefined
      },
    },
  ]
}

/** Undefined without replication. */
function copiesOf({ replication }: StrandedHost): StrandedCopies | undefined {
  if (replication === undefined) return undefined
  if (replication.coordinator !== undefined) return replication.coordinator.shards.stranded
  throw new HttpError(503, 'NOT_REPLICATED', {}, 'this node has not reached NATS since it started')
}

function find(host: StrandedHost, name: string): { copies: StrandedCopies; copy: StrandedCopy } {
  const copies = copiesOf(host)
  const copy = copies?.list().find((one) => one.name === name)
  if (copies === undefined || copy === undefined) throw new HttpError(404, 'COPY_NOT_FOUND')
  return { copies, copy }
}

function busy(): HttpError {
  return new HttpError(409, 'COPY_IN_USE', {}, 'a delivery or a dry run is reading it')
}

function viewOf({ name, folder, isLost, position }: StrandedCopy): ResponseBody<'StrandedCopy'> {
  const { term, writer, isStandby = false } = position ?? {}
  return { name, folder, lost: isLost, standby: isStandby, term, term_id: writer }
}
