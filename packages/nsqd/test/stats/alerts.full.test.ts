// The alert rules under contrib/prometheus.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { describe, it } from 'node:test'

import { Metrics } from '@tsq/daemon'
import { commandMissing } from '@tsq/testing'

import { registerMetrics } from '../../src/stats/metrics/route.ts'

const FOLDER = path.resolve(import.meta.dirname, '../../../../../contrib/prometheus')
const RULES = 'tsq-nsqd.rules.yml'

/** Returns why the rules can't be tested here, or false when they must be. */
function promtoolMissing(): string | false {
  return commandMissing('promtool', 'apt-get install prometheus')
}

function promtool(...args: string[]): string {
  return execFileSync('promtool', args, { cwd: FOLDER, encoding: 'utf8' })
}

const read = (page: string): string => readFileSync(path.join(FOLDER, '../..', page), 'utf8')
const rules = readFileSync(path.join(FOLDER, RULES), 'utf8')

describe('the alert rules', () => {
  it('fire when they should, and not for a healthy node', { skip: promtoolMissing() }, () => {
    assert.match(promtool('check', 'rules', RULES), /SUCCESS: \d+ rules found/)
    assert.match(promtool('test', 'rules', 'tsq-nsqd.rules.test.yml'), /SUCCESS/)
  })

  it('use only metrics that nsqd registers', () => {
    const metrics = new Metrics()
    const host = {
      options: { e2eLatencyPercentiles: [] },
      broker: { logContext: {} },
      replication: {},
      gossip: {},
    }
    registerMetrics(metrics, host as never)
    const known = new Set(metrics.descriptions.map(({ name }) => name))
    assert.deepEqual(
      rules.match(/\bnsqd_\w+/g)!.filter((name) => !known.has(name)),
      [],
    )
  })

  it('are silenced only by alerts that exist', () => {
    for (const name of rules.match(/\bNsqd\w+/g)!)
      assert.ok(rules.includes(`- alert: ${name}\n`), name)
  })

  it('are in the reference, and link to the troubleshooting entry of their finding', () => {
    for (const rule of rules.split('- alert: ').slice(1)) {
      const [, name, code, page, anchor] = /^(\w+)[^]*finding: (\w+)\s+runbook_url: (.+)#(.+)/.exec(
        rule,
      )!
      const section = read(page!)
        .split(/^#+ /m)
        .find((text) => text.toLowerCase().replaceAll(' ', '-').startsWith(`${anchor}\n`))
      assert.ok(section?.includes(`\`${code}\``), `${name}: #${anchor} lacks ${code}`)
      assert.ok(
        read('docs/reference/metrics.md').includes(`\`${name}\``),
        `${name} is not in the reference`,
      )
    }
  })
})
