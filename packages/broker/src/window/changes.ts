import { SequenceSet } from './sequence-set.ts'
import { Stragglers } from './stragglers.ts'

/** What has changed in a window since `Window.watch` returned this. */
export class WindowChanges {
  readonly sequences = new SequenceSet()
  /** The cells that the changed messages had at that time. Set it to undefined to stop collecting them. */
  before: Stragglers | undefined = new Stragglers()
  /** Set when the window is reset. The changes are incomplete then, and nothing more is recorded. */
  isReset = false
}
