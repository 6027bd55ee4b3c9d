// The local copies with messages that NATS has lost.

import { readAs, type TypeOf } from '../../responses/fields.ts'
import {
  STRANDED_COPIES,
  STRANDED_DELIVERY,
  type StrandedCopyBody,
} from '../../responses/stranded.ts'
import { type OnNode, type Operation, refusal } from '../operation.ts'
import type {
  AdminResult,
  DeliveredCopy,
  DeliverStrandedOptions,
  DryRunOptions,
  StrandedCopy,
} from '../types.ts'

interface Found extends OnNode<StrandedCopy> {
  readonly term: number
  /** Equal for the copies of a leader and its standby. */
  readonly termId: string
}

export async function listStranded(operation: Operation): Promise<AdminResult<StrandedCopy>> {
  return operation.result((await findCopies(operation)).map(publicPart))
}

export async function dropStranded(
  operation: Operation,
  name: string,
  { dryRun = false }: DryRunOptions,
): Promise<AdminResult<StrandedCopy>> {
  const copies = await findCopies(operation, name)
  return operation.result((dryRun ? copies : await dropAll(operation, copies)).map(publicPart))
}

export async function deliverStranded(
  operation: Operation,
  { copy: name, dryRun = false }: DeliverStrandedOptions,
): Promise<AdminResult<DeliveredCopy>> {
  const all = await findCopies(operation, name)
  const copies = all.filter(({ isLost }) => isLost || name !== undefined)
  for (const left of all.filter((one) => !copies.includes(one))) {
    operation.warnings.push(
      `${left.node}: ${left.name} is unverified, and is delivered only by name`,
    )
  }
  const results: OnNode<DeliveredCopy>[] = []
  for (const termId of new Set(copies.map((one) => one.termId))) {
    const overlapping = copies.filter((one) => one.termId === termId)
    let skip = ''
    let completed = 0
    for (const copy of overlapping) {
      const params = { copy: copy.name, dry_run: String(dryRun), ...(skip !== '' && { skip }) }
      const [outcome] = await operation.each([copy.node], async (node) => {
        let delivery: TypeOf<typeof STRANDED_DELIVERY>
        do
          delivery = readAs(
            STRANDED_DELIVERY,
            await operation.post(node, '/stranded/deliver', params),
          )
        while (!delivery.done)
        const count = delivery.messages
        const problems = delivery.problems.join('; ')
        if (problems === '') return { count, skip: delivery.skip }
        throw refusal(
          node,
          'INCOMPLETE',
          `${copy.name} is kept, after ${count} messages: ${problems}`,
        )
      })
      // The next copy would publish what a repetition publishes from this one.
      if (outcome === undefined) break
      skip = outcome.skip
      completed += 1
      results.push({ ...publicPart(copy), count: outcome.count })
    }
    if (!dryRun && completed === overlapping.length) await dropAll(operation, overlapping)
  }
  return operation.result(results)
}

async function dropAll(operation: Operation, copies: readonly Found[]): Promise<Found[]> {
  const dropped: Found[] = []
  for (const copy of copies) {
    const done = await operation.postAll([copy.node], '/stranded/drop', { copy: copy.name })
    if (done.length > 0) dropped.push(copy)
  }
  return dropped
}

/** Oldest term first. A leader's copy precedes its standby's, because it knows better what was finished. */
async function findCopies(operation: Operation, name?: string): Promise<Found[]> {
  const nodes = await operation.read(await operation.allNodes(), '/stranded', {}, (json, node) => ({
    copies: readAs(STRANDED_COPIES, json).copies.map((one) => foundOn(node, one)),
  }))
  for (const node of operation.takeFailed('NOT_FOUND')) {
    const message = `${node} does not support stranded copies`
    operation.failed.push({ node, kind: 'nsqd', code: 'NOT_SUPPORTED', message })
  }
  const found = nodes
    .flatMap(({ copies }) => copies)
    .filter((one) => name === undefined || name === one.name || name === one.folder)
  if (name !== undefined) operation.expectSome(found, 'COPY_NOT_FOUND', `no nsqd has copy ${name}`)
  return found.toSorted((a, b) => a.term - b.term || +a.isStandby - +b.isStandby)
}

function foundOn(node: string, copy: StrandedCopyBody): Found {
  const { name, folder, lost: isLost, standby: isStandby, term = 0 } = copy
  return { node, name, folder, isLost, isStandby, term, termId: copy.term_id || `${node} ${name}` }
}

function publicPart({ node, name, folder, isLost, isStandby }: Found): OnNode<StrandedCopy> {
  return { node, name, folder, isLost, isStandby }
}
