package fetch

import "github.com/dbbot/dbbot/ops/backup/workdir"

func UnpackTar(folder *workdir.Folder, in *FileReader) error { return tempFolder{folder}.unpackTar(in) }
