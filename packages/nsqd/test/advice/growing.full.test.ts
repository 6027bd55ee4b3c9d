import { testAdvice } from '@tsq/admin/testing'

import { World } from '../cluster/growing/world.ts'
import { findingsOf } from '../support/status.ts'

testAdvice('NOT_PARTITIONED.grow', async (follow) => {
  const world = await World.start()
  await world.join()
  await follow(
    () => findingsOf(world.cluster.listening),
    async () => {
      await world.grow()
      await world.cluster.timeline.pass(5_000)
    },
  )
})
