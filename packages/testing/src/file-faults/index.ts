export { FaultyFiles } from './faulty-files.ts'
export { enumerate, type Injector, NO_ANSWER, OUTCOMES } from './outcomes.ts'
export type { CallKind, Outcome } from './outcomes.ts'
