// What scripts get from outside the tree.
declare const Dygraph: any;
declare const process: any;
declare module "assert";
declare module "child_process";
declare module "events";
declare module "fs/promises";
declare module "http";
declare module "os";
declare module "worker_threads";
