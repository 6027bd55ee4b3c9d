// The package ships no types. faye.ts describes the part that feeds use.
declare module 'faye' {}
