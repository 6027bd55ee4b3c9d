import type { Action } from './action.ts'
import { backUp, restoreNeighbour } from './backups.ts'
import { damageReplica } from './damaged-replica.ts'
import { FAULTS } from './faults.ts'
import { fillAllDisks, fillDisk } from './full-disks.ts'
import { drain, stop } from './handovers.ts'
import { idleConsumer } from './idle-consumers.ts'
import { resize, restartUnreplicated, restartUnselected, tombstone } from './operations.ts'
import { cancelResize, repeatRequest, shiftClock, tombstoneWithoutDiscovery } from './requests.ts'
import { STANDBY_FAULTS, UNFIT_STANDBYS } from './standbys.ts'

/** The test runs these in scenarios of their own, so that they leave the faults their share of its few scenarios. */
export const REQUESTS = { tombstoneWithoutDiscovery, repeatRequest, cancelResize, shiftClock }

/** What a scenario chooses from. */
export const ACTIONS: Readonly<Record<string, Action>> = {
  ...FAULTS,
  ...STANDBY_FAULTS,
  stop,
  drain,
  tombstone,
  resize,
  restartUnreplicated,
  restartUnselected,
  fillDisk,
  fillAllDisks,
  damageReplica,
  backUp,
  restoreNeighbour,
  ...REQUESTS,
  ...UNFIT_STANDBYS,
  idleConsumer,
}
