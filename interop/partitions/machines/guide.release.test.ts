// Runs the commands of the partitions guide, and switches off the machine that it names.

import { test } from 'node:test'

import { guides, Site } from './site.ts'

test('invoices on three machines from tsq cluster init', (t) =>
  Site.run(t, async (site) => {
    const [before, after] = guides.readGuide('run/partitions.md').split('Switch off `c`.')
    await site.start()
    await site.follow(guides.blocksIn(before!))
    await site.machines[2].switchOff()
    // The guide tells its reader to repeat a publish that fails.
    const repeating = after!.replaceAll(/^tsq pub .*/gm, 'until $&; do sleep 1; done')
    await site.follow(guides.blocksIn(repeating))
  }))
