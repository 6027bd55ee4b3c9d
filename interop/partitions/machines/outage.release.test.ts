import { test } from 'node:test'

import { Invoices } from './invoices.ts'
import { guides, Site } from './site.ts'

async function fillAndSwitchOff(site: Site): Promise<Invoices> {
  const invoices = new Invoices(site)
  await site.start()
  await invoices.create()
  await invoices.publish(site.machines[0])
  // Every disk has the messages then.
  await site.tsq('ok-to-stop', '--wait=100s')
  await site.switchOff()
  return invoices
}

test('all machines stop and return, and then all stop and two return', (t) =>
  Site.run(t, async (site) => {
    const [a, b] = site.machines
    const invoices = await fillAndSwitchOff(site)
    await site.start()
    await invoices.publish(b)
    await site.switchOff()
    await site.start([a, b])
    await invoices.publish(a)
    await invoices.check(b)
  }))

test("one disk is left, and the guide's steps restore the cluster", (t) =>
  Site.run(t, async (site) => {
    const [, b, c] = site.machines
    const [, section] = guides.readGuide('run/administration.md').split('## Two disks are lost')
    const [copy, check] = guides.blocksIn(section!)
    const invoices = await fillAndSwitchOff(site)
    b.replaceDisk()
    c.replaceDisk()
    await site.follow([copy!])
    await site.start()
    await site.follow([check!])
    await invoices.publish(b)
    await invoices.check(c)
  }))
