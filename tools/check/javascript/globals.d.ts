// What scripts get from outside the tree.
declare const Dygraph: any;
declare const process: any;
