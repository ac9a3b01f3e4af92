//! The control plane: game-master functions, tasks, audit and a console.
