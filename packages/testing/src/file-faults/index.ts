export { FaultyFiles } from './faulty-files.ts'
export { enumerate, type Injector, OUTCOMES } from './outcomes.ts'
export type { CallKind, Outcome } from './outcomes.ts'
