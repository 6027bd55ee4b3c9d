import { type Files } from './tar.ts'
export declare const FIXTURES: string
export declare class Fixture {
  readonly name: string
  readonly files: Files
  constructor(archive: string)
  get parts(): string[]
  /** Writes the files of one part into a folder. It overwrites nothing. */
  unpack(part: string, folder: string): void
}
export declare function archiveOf(name: string): string
/** All fixtures, oldest first. */
export declare function readFixtures(): Fixture[]
/** The fixtures that have a part, oldest first. @throws if none has it. */
export declare function fixturesWith(part: string): Fixture[]
/** Writes a folder's files to a new archive, without sockets and LevelDB's diagnostic log. */
export declare function packFixture(folder: string, archive: string): void
