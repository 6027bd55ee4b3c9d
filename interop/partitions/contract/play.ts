// Plays a script on real processes, and compares each answer with that of the simulated oracle.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { schemaSql } from '@tsq/outbox/relay'
import { until } from '@tsq/testing'
import { startOutboxRelay } from 'tsq'
import {
  type Answer,
  Application,
  askOracleInChild,
  Comparison,
  isDelivery,
  MAIN_CHANNEL,
  type Script,
  type Setup,
  type Step,
} from 'tsq/testing'

import { Caller } from '../../libraries/driver.ts'
import { checkWithLibrary } from './library-calls.ts'
import { PATIENT, type Site } from './site.ts'

/** How long a consumer waits for deliveries that the oracle has not made. */
const SURPLUS_MS = 200

export interface Sample {
  readonly script: Script
  /** The command of a library, which then makes the calls that it has. */
  readonly driver?: readonly string[]
}

/** Plays the scripts at the same time, each on a topic of its own. */
export async function playAll(site: Site, samples: readonly Sample[]): Promise<void> {
  const comparisons = samples.map(({ script }) => new Comparison(forRealTime(script), site))
  const answers = await askOracleInChild(comparisons.map(({ script }) => script))
  const plays = samples.map(({ driver }, i) => play(site, comparisons[i]!, answers[i]!, driver))
  const failures = (await Promise.allSettled(plays)).filter((one) => one.status === 'rejected')
  if (failures.length > 0) assert.fail(failures.map(({ reason }) => String(reason)).join('\n'))
}

async function play(
  site: Site,
  comparison: Comparison,
  expected: readonly Answer[],
  driver: Sample['driver'],
): Promise<void> {
  const { script } = comparison
  let at = 0
  // Real time cannot prove that nothing more will come, so a consumer waits for what the oracle got.
  const quiet = async (count: () => number): Promise<void> => {
    const { delivered = [], failure } = expected[at]!
    await until('the deliveries', () => count() >= delivered.length + (failure ? 1 : 0), PATIENT)
    const exists = async (): Promise<boolean> =>
      (await application.take(script.steps[at + 1]!)).failure === expected[at + 1]!.failure
    await until('the channel', exists, PATIENT)
    await sleep(SURPLUS_MS)
  }
  const setup = await setupOn(site, `script_${script.seed}`, quiet)
  await using application = new Application(setup, script)
  const config = {
    urls: [`http://${site.httpAddress}`],
    topic: setup.topic,
    outboxTable: setup.topic,
    secret: site.secrets.app,
  }
  using caller = driver && new Caller([...driver, JSON.stringify(config)])

  async function check(step: Step, before: Step | undefined): Promise<void> {
    const wanted = expected[at]!
    // The libraries do not read the outbox.
    const mayUseLibrary =
      caller !== undefined &&
      (step.call === 'addInTransaction' || (await rowCount(site, setup.topic)) === 0)
    if (mayUseLibrary && (await checkWithLibrary(caller, site.db, script, step, wanted))) return
    if (before !== undefined && isDelivery(before)) {
      const isSettled = async (): Promise<boolean> =>
        comparison.isSame(wanted, await application.take(step))
      await until("nsqd has the consumer's responses", isSettled, PATIENT)
      return
    }
    const answer = await application.take(step)
    assert.ok(comparison.isSame(wanted, answer), JSON.stringify(answer))
  }

  for (; at < script.steps.length; at++) {
    await check(script.steps[at]!, script.steps[at - 1]).catch(({ message }: Error) => {
      assert.fail(comparison.describe(at, expected, { text: message }))
    })
  }
}

/**
 * Several scripts share a site, so the test stops the nodes. A count follows each delivery, and shows
 * when nsqd has processed the responses.
 */
function forRealTime(script: Script): Script {
  const steps = script.steps.flatMap((step): Step[] => {
    if (step.call === 'nodeDown' || step.call === 'nodeUp') return []
    const channel = step.call === 'consume' ? step.channel : MAIN_CHANNEL
    return isDelivery(step) ? [step, { call: 'countMessages', channel }] : [step]
  })
  return { ...script, steps }
}

/** The queue and its relay have the application's user. The others create channels, which it may not. */
async function setupOn(site: Site, topic: string, quiet: Setup['quiet']): Promise<Setup> {
  const { layout, httpAddress, tcpAddress, secrets, postgresUrl, db } = site
  await db.query(schemaSql(topic))
  return {
    layout,
    topic,
    quiet,
    queue: { address: httpAddress, tcpAddress, authSecret: secrets.app },
    admin: { nsqd: httpAddress, wholeCluster: true, authSecret: secrets.admin },
    client: { nsqd: tcpAddress, authSecret: secrets.admin },
    outbox: { query: (text, values) => db.query(text, values) },
    async relay() {
      await using _relay = await startOutboxRelay({
        postgresUrl,
        table: topic,
        nsqd: tcpAddress,
        nsqdHttp: httpAddress,
        producer: { authSecret: secrets.app },
      })
      await until('an empty outbox', async () => (await rowCount(site, topic)) === 0, PATIENT)
      // The oracle's table keeps no rows that were set aside.
      await db.query(`DELETE FROM ${topic}_failed`)
      return 0
    },
  }
}

async function rowCount({ db }: Site, table: string): Promise<number> {
  return (await db.query(`SELECT FROM ${table}`)).rows.length
}
