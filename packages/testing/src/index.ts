// Test helpers shared by the packages. Never published.

export { brokenCommands, damage, oddCommands, SMALL_LIMITS } from './broken-commands.ts'
export { batch, int32, sized } from './bytes.ts'
export { whyNoCapture } from './captures.ts'
export { makeCertificates } from './certificates.ts'
export type { Certificates } from './certificates.ts'
export { Client, isHeartbeat } from './client.ts'
export type { Frame } from './client.ts'
export {
  anonymousBytes,
  cpuMicrosBetween,
  peakResidentBytes,
  readCpu,
  resetPeak,
  residentBytes,
} from './proc.ts'
export type { CpuReading } from './proc.ts'
export { DaemonProcess } from './daemon-process.ts'
export type { Ended } from './daemon-process.ts'
export { findFreePort } from './free-port.ts'
export { runInParts } from './in-parts.ts'
export { KeyProgress } from './key-progress.ts'
export type { Numbered } from './key-progress.ts'
export { NatsCluster } from './nats-cluster.ts'
export type { NatsServer } from './nats-cluster.ts'
export { oddLookupCommands } from './odd-lookup-commands.ts'
export { Random } from './random.ts'
export { SEED, seededBytes, seededRandom } from './seed.ts'
export { commandMissing, ipv6Missing, LINUX_ONLY, missingTool, skipEach } from './skip.ts'
export { TempFolder } from './temp-folder.ts'
export { TEST_CERT, TEST_KEY } from './test-certificate.ts'
export { until } from './until.ts'
