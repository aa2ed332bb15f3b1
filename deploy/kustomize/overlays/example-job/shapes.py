import framedb

job = framedb.job("corpus/photos/", "shapes")
job.run(lambda photo: {"shape": photo.numpy().shape})

for name, result in job.results():
    print(name, result)
