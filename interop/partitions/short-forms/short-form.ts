// Short rounds of a fault. `node interop/dist/partitions/main.js` runs the long form.

import type { TestContext } from 'node:test'
import { SEED } from '@tsq/testing'
import { Network } from '@tsq/testing/cluster'
import { prepareOrSkip } from '../../skip.ts'
import { preparePrograms } from '../clients/programs.ts'
import type { FaultName } from '../faults.ts'
import { runFaults } from '../run-faults.ts'
import type { Layout } from '../topic.ts'

const SHORT = { perSecond: 20, partitionMs: 0, pauseMs: 0, awaitsBalancing: false }
/** Just long enough to outlast a handover that does not wait for handlers. */
const RESTART_HANDLER_MS = 1_500

/** Runs go-nsq, pynsq and nsqjs on three machines through the fault. */
export async function runShortForm(
  t: TestContext,
  fault: FaultName,
  { layout = 'partitions', rounds = 1 }: { layout?: Layout; rounds?: number } = {},
): Promise<void> {
  const created = Network.create()
  if (typeof created === 'string') return t.skip(created)
  using network = created
  const programs = await prepareOrSkip(t, preparePrograms)
  if (programs === undefined) return
  const log = (text: string): void => t.diagnostic(text)
  const slowHandlers = { maxMs: fault === 'restart' ? RESTART_HANDLER_MS : 0, probability: 0 }
  const plan = { ...SHORT, name: fault, faults: [fault], layout, rounds, slowHandlers }
  log(await runFaults({ ...plan, network, programs, seed: SEED, log }))
}
