import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Invoices } from './invoices.ts'
import { Site } from './site.ts'

const TWO_HOURS_MS = 7_200_000

for (const [direction, aheadMs] of Object.entries({ ahead: TWO_HOURS_MS, behind: -TWO_HOURS_MS })) {
  test(`a clock that is two hours ${direction} loses and doubles nothing`, (t) =>
    Site.run(t, async (site) => {
      const [a, b, c] = site.machines
      const invoices = new Invoices(site)
      // A leader starts with it, and is corrected at a restart.
      c.setClock(aheadMs)
      await site.start()
      await invoices.create()
      await invoices.publish(a)
      const status = await site.tsq('status').catch(({ stdout }: { stdout: string }) => stdout)
      assert.match(status, new RegExp(`clock of \\S*${c.host}\\S* is .* ${direction}`))
      await c.stop('nsqd', 'SIGTERM')
      c.setClock(0)
      await invoices.publish(a)

      // The only possible successor gets it, and is corrected while it runs.
      b.setClock(aheadMs)
      await a.stop('nsqd', 'SIGKILL')
      await invoices.publish(b)
      await site.start()
      b.setClock(0)
      await invoices.publish(b)
      await b.stop('nsqd', 'SIGTERM')
      await invoices.publish(c)
      await invoices.check(a)
    }))
}
