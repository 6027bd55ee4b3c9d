export { sniff, sniffConn, sniffSummary, sniffTop, sniffTrace } from './command/verbs.ts'
export { record } from './record/main.ts'
export {
  recordingCat,
  recordingConvert,
  recordingCut,
  recordingInfo,
  recordingMerge,
  recordingVerify,
} from './record/recording-main.ts'
export { defineReplay } from './replay/main.ts'
