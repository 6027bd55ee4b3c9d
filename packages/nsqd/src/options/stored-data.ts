import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

/** 0 for a data path that no nsqd has used, 1 if it has no topics or schedules, and 2 if it has or may have some. */
export function storedDataAt(dataPath: string): number {
  const topics = path.resolve(dataPath, 'topics')
  const ofNsq = path.resolve(dataPath, 'nsqd.dat')
  if (!existsSync(topics) && !existsSync(ofNsq)) return 0
  try {
    if (existsSync(topics) && readdirSync(topics).some(isData)) return 2
    return existsSync(ofNsq) && readFileSync(ofNsq, 'utf8').includes('"name"') ? 2 : 1
  } catch {
    return 2
  }
}

function isData(name: string): boolean {
  return !name.startsWith('.') || name === '.schedules'
}
